/** Plans against the real contracts: missing steps, costs, and that a run can continue from any point. */
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { encodeMembershipCreation } from "../../../../scripts/operations/deploy/creation.ts";
import type { Address, Bytes32 } from "../../../../scripts/operations/deploy/deployment.ts";
import { kmsReader } from "../../../../scripts/operations/deploy/kms.ts";
import { planDeployment } from "../../../../scripts/operations/deploy/plan.ts";
import type { DesiredState, Step } from "../../../../scripts/operations/deploy/planTypes.ts";
import { readChain } from "../../../../scripts/operations/deploy/readChain.ts";
import { sendSteps } from "../../../../scripts/operations/deploy/sendSteps.ts";
import type { Receipt, Signer } from "../../../../scripts/operations/deploy/signer.ts";
import { findVoteContracts } from "../../../../scripts/operations/deploy/votes.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { deployKms, type Kms } from "../../../support/kms.ts";
import { transact } from "../../../support/membership.ts";
import { patienceMs } from "../../../support/patience.ts";
import { blankDeployment } from "../../commands/deploy/samples.ts";

const hashOf = (digits: string): Bytes32 => `0x${digits.repeat(32)}`;
const walletOf = (digits: string): Address => `0x${digits.repeat(20)}`;
const ether = 10n ** 18n;
const tell = () => undefined;
let anvil: Anvil;
let kms: Kms;
let rpc: Endpoint;
let owner: Address;

beforeAll(async () => {
  anvil = await startAnvil();
  kms = await deployKms(anvil);
  rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  [owner] = (await anvil.rpc<readonly Address[]>("eth_accounts")) as readonly [Address];
});
afterAll(() => anvil?.stop());

/** A deployment whose contract does not exist yet. */
async function wantedNow(): Promise<DesiredState> {
  const creation = { salt: Hex.random(32), owner };
  const kmsRoot = await kmsReader(rpc, kms.address as Address).root();
  const { contract } = encodeMembershipCreation({ ...creation, kmsRoot, genesisSize: 2 });
  const composeHashes = [hashOf("c1")];
  return {
    composeHashes,
    prune: false,
    despiteSilence: false,
    funds: ether,
    deployment: {
      ...blankDeployment,
      chainId: 31_337,
      kms: kms.address as Address,
      contract,
      creation,
      devices: [hashOf("d1")],
      osImages: [kms.osImageHash as Bytes32],
      composeHashes,
      members: { node1: walletOf("a1"), node2: null },
      jobBook: true,
      founder: walletOf("f0"),
    },
  };
}

async function missing(wanted: DesiredState) {
  const code = await anvil.rpc<string>("eth_getCode", [wanted.deployment.contract, "latest"]);
  return planDeployment(wanted, await readChain(rpc, wanted, { isDeployed: code !== "0x", owner }));
}

/** Signs with the chain's own account instead of a keystore. */
function chainSigner(
  sent: (step: Step, receipt: Receipt) => void = () => undefined,
): Pick<Signer, "address" | "send"> {
  return {
    address: owner,
    async send(step) {
      const { to, data, value } = step;
      const receipt = await transact(anvil, { from: owner, to, data, value: hex(value) });
      const { transactionHash: hash, gasUsed, effectiveGasPrice: price } = receipt;
      const paid = { hash, gasUsed: BigInt(gasUsed), price: BigInt(price) };
      sent(step, paid);
      return paid;
    },
  };
}
const hex = (value: bigint | number) => `0x${value.toString(16)}`;

test("each step uses between a third and all of its planned gas, and the plan is complete", async () => {
  const wanted = await wantedNow();
  const { steps, problems } = await missing(wanted);
  expect(problems).toEqual([]);
  const shares: [string, number][] = [];
  const signer = chainSigner((step, { gasUsed }) => {
    shares.push([step.what, Number(gasUsed) / Number(step.gas)]);
  });
  expect(await sendSteps(rpc, steps, { signer, log: tell })).toEqual([]);
  expect(shares).toHaveLength(14);
  expect(shares.filter(([, share]) => share > 1 || share < 1 / 3)).toEqual([]);
  expect(await missing(wanted)).toEqual({ steps: [], refusals: [], problems: [], later: [] });
});

test("a deployment that is interrupted after any step resumes with the next one", async () => {
  const wanted = await wantedNow();
  let { steps } = await missing(wanted);
  while (steps.length > 0) {
    const [next, ...rest] = steps;
    await sendSteps(rpc, next === undefined ? [] : [next], { signer: chainSigner(), log: tell });
    steps = (await missing(wanted)).steps;
    expect(steps).toEqual(rest);
  }
});

test("a new release adds its compose hash, and only --prune removes the old one", async () => {
  const wanted = await wantedNow();
  const whatOf = async (each: DesiredState) => (await missing(each)).steps.map(({ what }) => what);
  await sendSteps(rpc, (await missing(wanted)).steps, { signer: chainSigner(), log: tell });
  const [old, next] = [hashOf("c1"), hashOf("c2")];
  const deployment = { ...wanted.deployment, composeHashes: [old, next] };
  const rolled = { ...wanted, deployment, composeHashes: [next] };
  expect(await whatOf(rolled)).toEqual([`allow the compose hash ${next}`]);
  expect(await whatOf({ ...rolled, prune: true })).toEqual([
    `allow the compose hash ${next}`,
    `no longer allow the compose hash ${old}`,
  ]);
});

test("a spare token is lent before another is minted", async () => {
  const wanted = await wantedNow();
  await sendSteps(rpc, (await missing(wanted)).steps, { signer: chainSigner(), log: tell });
  const members = { ...wanted.deployment.members, node2: walletOf("a2"), node3: null };
  const { steps } = await missing({ ...wanted, deployment: { ...wanted.deployment, members } });
  expect(steps.map(({ what }) => what)).toEqual([
    `lend token 2 to node2, ${walletOf("a2")}`,
    "mint token 3, for node3",
    "fund node2's wallet",
  ]);
});

test("a replaced member's token is taken back and lent again", async () => {
  const wanted = await wantedNow();
  const { deployment } = wanted;
  const [old, next] = [walletOf("a1"), walletOf("a3")];
  await sendSteps(rpc, (await missing(wanted)).steps, { signer: chainSigner(), log: tell });
  const members = { node1: next, node2: walletOf("a2") };
  const replaced = { ...wanted, deployment: { ...deployment, members, lost: [old] } };
  const { steps } = await missing(replaced);
  expect(steps.map(({ what }) => what).filter((what) => what.includes("token"))).toEqual([
    `take back token 1, of ${old}`,
    `lend token 1 to node1, ${next}`,
    `lend token 2 to node2, ${walletOf("a2")}`,
  ]);
  expect(await sendSteps(rpc, steps, { signer: chainSigner(), log: tell })).toEqual([]);
  expect(await missing(replaced)).toMatchObject({ steps: [], later: [] });
});

test("steps that another owner must send are left to that owner", async () => {
  const wanted = await wantedNow();
  const other = walletOf("0f");
  const found = await readChain(rpc, wanted, { isDeployed: false, owner: other });
  const { steps } = planDeployment(wanted, found);
  const left = await sendSteps(rpc, steps, { signer: chainSigner(), log: tell });
  expect(left).toEqual(steps.filter(({ by }) => by === other));
  const { steps: after } = await missing(wanted);
  expect(after.map(({ by }) => by)).toEqual(left.map(() => owner));
});

test("an empty device list is reported, and an OS image that the KMS refuses is not added", async () => {
  const { deployment, ...wanted } = await wantedNow();
  const poor = { ...deployment, devices: [], osImages: [hashOf("05")] };
  expect(await missing({ ...wanted, deployment: poor })).toMatchObject({
    refusals: [expect.stringContaining(`nobody boot on the OS image ${hashOf("05")}`)],
    problems: [expect.stringContaining("no device may run it: expected --device")],
  });
});

test("a member that returns with a new wallet has its old wallet removed once", async () => {
  const { deployment, ...wanted } = await wantedNow();
  const [old, other] = [walletOf("a1"), walletOf("a2")];
  const replaced = { ...deployment, members: { node1: other }, lost: [old] };
  const found = await readChain(
    rpc,
    { ...wanted, deployment: replaced },
    { isDeployed: false, owner },
  );
  const nodes = new Map([[old, { standing: "active", tokenId: 7n }]] as const);
  const whatOf = (staying: readonly Address[]) =>
    planDeployment(
      { ...wanted, deployment: replaced },
      { ...found, membership: { ...found.membership, nodes, staying } },
    ).steps.map(({ what }) => what);
  expect(whatOf([old])).toContain(`ask for the removal of ${old}`);
  expect(whatOf([])).toEqual(whatOf([old]).filter((what) => !what.startsWith("ask")));
});

test("a member's removal is requested by its token's holder, regardless of the contract's owner", async () => {
  const { deployment, ...wanted } = await wantedNow();
  const [old, holder] = [walletOf("a1"), walletOf("0d")];
  const gone = { ...wanted, deployment: { ...deployment, lost: [old] } };
  const found = await readChain(rpc, gone, { isDeployed: false, owner });
  const membership = {
    ...found.membership,
    nodes: new Map([[old, { standing: "active", tokenId: 1n }]] as const),
    staying: [old],
    tokens: [{ id: 1n, holder, wallet: old, revoked: false }],
  };
  const { steps } = planDeployment(gone, { ...found, membership });
  expect(steps.find(({ what }) => what.startsWith("ask"))?.by).toBe(holder);
});

test("no vote to mint a token is proposed while a member that has one is being removed", async () => {
  const { deployment, ...wanted } = await wantedNow();
  const [old, next, other, holder] = ["a1", "a2", "b1", "0d"].map(walletOf) as [
    ...[Address, Address, Address, Address],
  ];
  const members = { node1: other, node2: next };
  const replaced = { ...wanted, deployment: { ...deployment, members, lost: [old] } };
  const found = await readChain(rpc, replaced, { isDeployed: false, owner });
  const timelock = findVoteContracts(deployment)?.timelock ?? owner;
  const planWhile = (standing: "active" | "pending" | "left", staying: readonly Address[]) => {
    const nodes = new Map([
      [other, { standing: "active", tokenId: 1n }],
      [old, { standing, tokenId: 2n }],
    ] as const);
    const tokens = [other, old].map((wallet, at) => {
      return { id: BigInt(at + 1), holder, wallet, revoked: false };
    });
    const its = { owner: timelock, tokenCount: 2n, nodes, tokens, staying };
    const membership = { ...found.membership, ...its };
    const { steps, ...rest } = planDeployment(replaced, { ...found, membership });
    const ofTokens = steps.filter(({ what }) => /token \d|removal/.test(what));
    return { ...rest, steps: ofTokens.map(({ what, by }) => [what, by]) };
  };
  const removal = [`ask for the removal of ${old}`, holder];
  const returned = [
    [`take back token 2, of ${old}`, holder],
    [`lend token 2 to node2, ${next}`, holder],
  ];
  const waits = {
    later: [expect.stringMatching(`^Once the leader has removed ${old}, run this again`)],
    problems: ["node2 gets token 2 once the leader has removed its present member"],
  };
  expect(planWhile("active", [other, old])).toMatchObject({ ...waits, steps: [removal] });
  expect(planWhile("active", [other])).toMatchObject({ ...waits, steps: [] });
  const done = { later: [], problems: [] };
  expect(planWhile("left", [other])).toMatchObject({ ...done, steps: returned });
  // Registered again but not a member yet: it leaves as soon as it is asked to.
  const again = planWhile("pending", [other, old]);
  expect(again).toMatchObject({ ...done, steps: [removal, ...returned] });
  // The last member stays, so its token is not released.
  const last = planWhile("active", [old]);
  expect(last.steps).toEqual([removal, ["mint token 3, for node2", timelock]]);
});

test("a creation that leaves no contract stops all later steps", async () => {
  const wanted = await wantedNow();
  const { steps } = await missing(wanted);
  const elsewhere = steps.map((step) =>
    step.creates ? { ...step, creates: walletOf("00") } : step,
  );
  const sent: string[] = [];
  const signer = chainSigner(({ what }) => sent.push(what));
  const carried = sendSteps(rpc, elsewhere, { signer, log: tell });
  await expect(carried).rejects.toThrow(
    /^cannot deploy the membership .* shows no contract there$/,
  );
  expect(sent).toHaveLength(1);
});
