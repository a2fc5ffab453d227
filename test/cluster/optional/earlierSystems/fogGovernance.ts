/** Stakes, proposes and votes through an adapter, with the bodies that Fog Compute's API defines. */
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { expect, onTestFinished } from "vitest";
import { openAdapter } from "../../../../scripts/optional/earlierSystems/adapter/main.ts";
import { freePort } from "../../../support/processes.ts";
import {
  chain,
  cluster,
  expectEventually,
  getUrl,
  having,
  here,
  type Json,
  read,
} from "./fixture.ts";
import { ether, passSeconds, transact } from "./scenarios.ts";

const transfer = AbiFunction.from("function transfer(address to, uint256 value)");

async function openVoter(budget: bigint) {
  const { dataDir } = cluster.layout;
  const location = { dataDir, cluster: [getUrl(here)], key: join(dataDir, "voter.key") };
  const options = { ...location, port: await freePort(), origin: [], budget };
  const { url, address, close } = await openAdapter(options, () => undefined);
  onTestFinished(close);
  const api = `${url}/fog/api/tokenomics`;
  return {
    address,
    close,
    get: async (path: string): Promise<Json> => (await fetch(`${api}/${path}`)).json(),
    async post(path: string, body: object, key?: string): Promise<Json> {
      const headers = key === undefined ? {} : { "idempotency-key": key };
      const request = { method: "POST", headers, body: JSON.stringify(body) };
      return (await fetch(`${api}/${path}`, request)).json();
    },
  };
}

export async function governThroughAdapter(): Promise<void> {
  const first = await openVoter(1_600n * ether);
  const { address } = first;
  const { address: token } = await read("/api/v1/events/sources/clustertoken");
  const data = AbiFunction.encodeData(transfer, [address as `0x${string}`, 3_000n * ether]);
  await transact({ to: token, data });

  const proposal = { title: "More relays", description: "Two in Asia.", proposer: address };
  const refused = { status: 409, code: "governance.refused" };
  expect(await first.post("proposals", proposal)).toMatchObject(refused);
  const stake = { address, amount: 1_500.5 };
  expect(await first.post("stake", stake, "s")).toMatchObject({
    success: true,
    stakedAmount: 1_500.5,
    totalStaked: 1_500.5,
  });
  expect(await first.post("stake", { amount: 100 })).toMatchObject({ code: "budget.spent" });
  expect(await first.post("unstake", { address, amount: 0.5 })).toMatchObject({
    unstakedAmount: 0.5,
    totalStaked: 1_500,
  });
  await passSeconds(2);
  const { proposalId } = await first.post("proposals", proposal, "p");
  await first.close();

  const voter = await openVoter(2_000n * ether);
  expect(await voter.post("stake", stake, "s")).toMatchObject({ code: "stake.exists" });
  expect(await voter.post("proposals", proposal, "p")).toMatchObject({ code: "proposal.exists" });
  // The vote begins while the chain is idle, so no block has that time yet.
  await chain().call("evm_increaseTime", [2]);
  const ballot = { proposal_id: proposalId, voter: address, vote: false };
  expect(await voter.post("vote", ballot)).toMatchObject({ success: true, vote: "against" });
  expect(await voter.post("vote", ballot)).toMatchObject(refused);

  await expectEventually(`/api/v1/governance/proposals/${proposalId}`, {
    voters: [{ voter: address, side: "against", weight: `${1_500n * ether}` }],
  });
  await expect
    .poll(() => voter.get("balance"))
    .toMatchObject({ balance: 1_499.5, staked: 1_500, total: 3_000 });
  await expect
    .poll(async () => (await voter.get("proposals")).proposals)
    .toEqual(having({ ...proposal, id: proposalId, votesFor: 0, votesAgainst: 1_500 }));
  const { proposals } = await voter.get("proposals");
  expect(proposals).toMatchObject([{ title: "a gift" }, { id: proposalId }]);
  expect(await voter.get("stats")).toMatchObject({
    totalSupply: 1_000_000,
    stakedTokens: 201_500,
    activeStakers: 2,
    proposalsTotal: 2,
  });
}
