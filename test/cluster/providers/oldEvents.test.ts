/** `verify --strict` on a cluster that a timelock owns, through a provider that serves neither its events nor its early state. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createViemActions, waitForReceipt } from "../../../scripts/lib/viem.ts";
import { planRoleChange } from "../../../scripts/owner/workloadRoles.ts";
import { expectExit } from "../../support/expectExit.ts";
import { blocksOutOfReach, startFreeProvider } from "../../support/freeProvider.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { patienceMs } from "../../support/patience.ts";
import { createOperator } from "./operator.ts";
import { createOwner, timelockOptions } from "./owner.ts";

const described = "OpenZeppelin's TimelockController with a delay of 1 second";
const [hiddenHash, newImage] = [Hex.padLeft("0xc1"), Hex.padLeft("0x0b")];
const [appId, appHash] = ["a1".repeat(20), "c0".repeat(32)];
const patience = { timeout: 2 * patienceMs, interval: 500 };

test("--strict finds an old hash, and passes without it, even after a cold start", async () => {
  const scene = await createOperator();
  const { deploy, record, cvms, rpc: url, root, kms, operator, environment, values } = scene;
  const rpc = createRpcEndpoint(url, 0, patienceMs);
  const { readContract } = createViemActions(rpc);
  const [provider, second] = [await startFreeProvider(url), await startFreeProvider(url)];
  Object.assign(values, {
    RPC_URLS: `${provider.url},${second.url}`,
    RPC_QUORUM: "2",
    ANCHOR_EVERY_MS: "3600000",
  });
  async function send(call: object): Promise<void> {
    const hash = await rpc.call("eth_sendTransaction", [{ from: operator, ...call }]);
    await waitForReceipt(rpc, hash as Hex.Hex, patienceMs);
  }

  const first = expectExit(await deploy(...timelockOptions), 0);
  expect(first.stdout).toContain("warning: owner");
  const { contract, schedule, connect } = await createOwner(scene);
  await schedule(first);
  const membership = { address: contract, abi: membershipAbi };
  for (const role of ["private", null]) {
    const change = { contract, owner: operator, user: `${appId}/${appHash}`, role };
    for (const { to, data } of await planRoleChange(rpc, change)) await send({ to, data });
    await expect
      .poll(() => readContract({ ...membership, functionName: "privateGrants" }), patience)
      .toHaveLength(1);
  }
  await send({
    to: contract,
    data: AbiFunction.encodeData(membershipAbi, "addComposeHash", [hiddenHash]),
  });
  await send({
    to: contract,
    data: AbiFunction.encodeData(membershipAbi, "addOsImageHash", [newImage]),
  });
  expect(expectExit(await deploy(), 0).stdout).toContain(described);

  for (const cvm of cvms.all) cvm.stop();
  await expect
    .poll(() => cvms.all.every(({ status }) => status === "stopped"), patience)
    .toBe(true);
  await rpc.call("anvil_mine", [blocksOutOfReach, 0]);
  for (const cvm of cvms.all) cvm.start();
  const readCluster = () => readContract({ ...membership, functionName: "cluster" });
  await expect.poll(async () => (await readCluster()).coldMandate, patience).toBeGreaterThan(0n);

  const trust = ["--root", root, "--kms", kms, "--record", record];
  async function verify(...more: readonly string[]) {
    const args = [
      "verify",
      contract,
      "--rpc",
      provider.url,
      "--strict",
      "--json",
      "--timeout",
      "60",
    ];
    const { code, stdout } = await tryInProcess([...args, ...trust, ...more], environment);
    return { ...JSON.parse(stdout), code };
  }
  expect(await verify()).toMatchObject({
    code: 1,
    warnings: [newImage, hiddenHash].map((hash) => ({ found: expect.stringContaining(hash) })),
  });

  await schedule(await deploy("--prune"));
  expect(await deploy("--prune")).toMatchObject({ code: 0 });
  expect(await verify("--os-image", newImage)).toMatchObject({
    code: 0,
    warnings: [],
    facts: { contract: { owner: { hasKnownCode: true } } },
    privateGrants: {
      apps: [{ appId, grants: [{ composeHash: appHash, standing: "removed" }] }],
      isComplete: true,
      hasAllEvents: false,
    },
  });
  const proxy = await connect("--strict", "--kms", kms, "--record", record, "--os-image", newImage);
  await expect.poll(proxy.output).toContain(described);
}, 900_000);
