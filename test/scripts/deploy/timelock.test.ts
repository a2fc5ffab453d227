/** `deploy --timelock`, and the owner's commands through that timelock. An account of anvil stands in for the multisig. */
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { timelockControllerAbi } from "../../../scripts/contracts/timelockController.ts";
import { main as deployCommand } from "../../../scripts/deploy/main.ts";
import type { Step } from "../../../scripts/deploy/plan/planTypes.ts";
import {
  deploymentGoal,
  reviewPending,
} from "../../../scripts/deploy/transactions/timelockConflicts.ts";
import type { TimelockOperation } from "../../../scripts/deploy/transactions/timelockSteps.ts";
import type { Address } from "../../../scripts/deploymentState/deployment.ts";
import { listAllowedEntries } from "../../../scripts/deploymentState/membership.ts";
import type { Result } from "../../../scripts/lib/command.ts";
import { createViemActions } from "../../../scripts/lib/viem.ts";
import { main as guardianCommand } from "../../../scripts/owner/guardian.ts";
import { main as workloadCommand } from "../../../scripts/owner/workload.ts";
import { openContract } from "../../../scripts/verify/contract.ts";
import { toBatch, zeroWord } from "../../../scripts/verify/timelock/operationId.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { deployAppContract } from "../../support/appContract.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { deployMembership, transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";
import { startRpcProxy } from "../../support/rpcProxy.ts";

type Document = {
  readonly contract: Address;
  readonly missing: readonly Step[];
  readonly timelock: TimelockOperation;
};

const operator = "0x70997970c51812dc3a010c7d01b50e0d17dc79c8";
const multisig = "0x3c44cdddb6a900fa2b585dd299e03d12fa4293bc";
const terms = ["--timelock", multisig, "--timelock-delay", "2d"];
const user = `${"a1".repeat(20)}/${"c0".repeat(32)}`;
const daySeconds = 86_400;
let anvil: Anvil;
beforeAll(async () => {
  anvil = await startAnvil();
});
afterAll(() => anvil?.stop());

const openRpc = () => createRpcEndpoint(anvil.url, 0, patienceMs);
const signAs = (account: string) => ["--rpc", anvil.url, "--unlocked", account, "--yes"];

async function passDays(days: number): Promise<void> {
  await anvil.rpc("evm_increaseTime", [days * daySeconds]);
  await anvil.rpc("evm_mine");
}

/** Sends the call that a command has printed for the multisig. */
async function paste({ document }: Result): Promise<void> {
  const { missing } = document as Document;
  const { to, data } =
    missing.find(({ by }) => by === "the timelock's multisig") ?? expect.fail("expected a call");
  await transact(anvil, { from: multisig, to, data });
}

async function deployCluster(...more: string[]) {
  const folder = temporaryFolder();
  const first = await deployCommand([
    "--rehearse",
    "--rpc",
    anvil.url,
    "--record",
    join(folder, "none"),
    "--dir",
    folder,
    ...more,
  ]);
  const { contract, timelock } = first.document as Document;
  const dir = join(folder, "rehearsal");
  const files = ["--dir", dir, "--record", join(dir, "releases.json")];
  return {
    first,
    files,
    contract,
    timelock,
    deploy: (...args: string[]) => deployCommand([...files, ...signAs(operator), ...args]),
    readCluster: () => openContract([openRpc()], contract).read(),
  };
}

async function deployAndHandOver() {
  const cluster = await deployCluster(...terms);
  await paste(cluster.first);
  await passDays(2);
  await cluster.deploy();
  return cluster;
}

test("incomplete or conflicting terms are refused", async () => {
  const { deploy, contract } = await deployCluster();
  await expect(deploy("--timelock", multisig)).rejects.toThrow("expected --timelock-delay");
  await expect(deploy("--timelock-delay", "2d")).rejects.toThrow("expected --timelock as well");
  await expect(deploy(...terms, "--governed", operator)).rejects.toThrow("only one of them");
  await expect(deploy(...terms, "--timelock", contract)).rejects.toThrow("different values");
  for (const delay of ["0s", "2", "-1d", "1000d"])
    await expect(deploy(...terms, "--timelock-delay", delay)).rejects.toThrow("Expected 1 to 999");
});

test("the timelock gets the contract only after the multisig's call and the delay", async () => {
  const { first, deploy, timelock, readCluster } = await deployCluster(...terms);
  expect(first).toMatchObject({
    exitCode: 0,
    document: { waiting: { state: "unscheduled", delaySeconds: 2 * daySeconds } },
  });
  await paste(first);
  await passDays(1);
  expect(await deploy()).toMatchObject({
    exitCode: 0,
    document: { missing: [], timelock: { state: "waiting", id: timelock.id } },
  });
  expect((await readCluster()).owner).toBe(operator);
  await passDays(1);
  expect(await deploy()).toMatchObject({ exitCode: 0 });
  expect((await readCluster()).owner).toBe(timelock.address);

  const contract = { address: timelock.address, abi: timelockControllerAbi };
  const adminRole = Hex.padLeft("0x", 32);
  for (const account of [operator, multisig] as const) {
    const read = { ...contract, functionName: "hasRole", args: [adminRole, account] } as const;
    expect(await createViemActions(openRpc()).readContract(read)).toBe(false);
  }
});

test("the same grant can be cancelled, made, removed and made again", async () => {
  const { contract, readCluster } = await deployAndHandOver();
  const run = (account: string, args: readonly string[]) =>
    workloadCommand([user, ...args, "--contract", contract, ...signAs(account)]);
  const grant = ["--role", "private"];
  const { address, id } = ((await run(multisig, grant)).document as Document).timelock;
  const data = AbiFunction.encodeData(timelockControllerAbi, "cancel", [id]);
  await transact(anvil, { from: multisig, to: address, data });

  for (const args of [grant, ["--remove"], grant]) {
    await paste(await run(operator, args));
    expect(await run(operator, args)).toMatchObject({
      exitCode: 1,
      document: { timelock: { state: "waiting" } },
    });
    await passDays(2);
    expect(await run(operator, args)).toMatchObject({ exitCode: 0 });
    expect((await readCluster()).workloads).toEqual(
      args === grant ? [{ user, role: "private" }] : [],
    );
  }
});

test("a command fails while a pending operation would undo it, and only then", async () => {
  const { contract, deploy } = await deployAndHandOver();
  const target = ["--contract", contract, ...signAs(multisig)];
  const workload = (...args: string[]) => workloadCommand([...args, ...target]);
  const { address, id } = ((await workload(user, "--role", "shop")).document as Document).timelock;
  const naming = expect.stringContaining(`cancel(${id})`);
  expect(await workload(user, "--remove")).toMatchObject({
    exitCode: 1,
    document: { conflicts: [naming] },
  });
  expect(await workload(user.replace("c0", "c1"), "--remove")).toMatchObject({
    exitCode: 0,
    document: { pendingOperations: { operations: [{ id }] } },
  });
  expect(await deploy()).toMatchObject({
    exitCode: 0,
    document: { warnings: expect.arrayContaining([naming]) },
  });

  await guardianCommand([operator, ...target]);
  expect(await guardianCommand(["--remove", ...target])).toMatchObject({
    exitCode: 1,
    document: { conflicts: [expect.stringContaining(`make ${operator} the guardian`)] },
  });
  const data = AbiFunction.encodeData(timelockControllerAbi, "cancel", [id]);
  await transact(anvil, { from: multisig, to: address, data });
  expect(await workload(user, "--remove")).toMatchObject({ exitCode: 0 });
});

test("the multisig can also send the execution, from --calldata", async () => {
  const { contract } = await deployAndHandOver();
  const run = () =>
    guardianCommand([operator, "--contract", contract, "--rpc", anvil.url, "--calldata"]);
  await paste(await run());
  await passDays(2);
  for (const { to, data } of ((await run()).document as Document).missing)
    await transact(anvil, { from: multisig, to, data });
  expect(await run()).toMatchObject({ exitCode: 0, document: { missing: [] } });
});

test("several changes are one operation, and the operator holds a new member's token", async () => {
  const { deploy, contract } = await deployAndHandOver();
  const change = ["--members", "4", "--member", `node4=0x${"a4".repeat(20)}`, "CHAIN_POLL_MS=900"];
  const planned = await deploy(...change);
  expect(planned).toMatchObject({ exitCode: 1, document: { timelock: { calls: { length: 2 } } } });
  // A wait is not a failure.
  expect(planned.document).not.toHaveProperty("report");
  await paste(planned);
  await passDays(2);
  expect((await deploy(...change)).text).toMatch(/node4 {2}may register/);
  const read = {
    address: contract,
    abi: membershipAbi,
    functionName: "ownerOf",
    args: [4n],
  } as const;
  expect((await createViemActions(openRpc()).readContract(read)).toLowerCase()).toBe(operator);
});

test("another delay means another timelock, and the handover waits for both", async () => {
  const { deploy, timelock, readCluster } = await deployAndHandOver();
  await paste(await deploy("--timelock-delay", "3d"));
  await passDays(2);
  const next = await deploy();
  await paste(next);
  expect((await readCluster()).owner).toBe(timelock.address);
  await passDays(3);
  await deploy();
  const { address, delaySeconds } = (next.document as Document).timelock;
  expect([address, delaySeconds]).toEqual([(await readCluster()).owner, 3 * daySeconds]);
});

test("a way back to the old compose hash is refused until its removal is cancelled", async () => {
  const { deploy, files, contract } = await deployAndHandOver();
  for (const value of ["CHAIN_POLL_MS=800", "CHAIN_POLL_MS=900"]) {
    await paste(await deploy(value));
    await passDays(2);
    await deploy();
  }
  const pruning = await deploy("--prune");
  await paste(pruning);
  const { address, id } = (pruning.document as Document).timelock;
  expect(await deploy("CHAIN_POLL_MS=800")).toMatchObject({
    exitCode: 1,
    document: { refusals: [expect.stringContaining(`cancel(${id})`)] },
  });
  const limited = await startRpcProxy(anvil.url);
  onTestFinished(limited.stop);
  const error = { code: -32_601, message: "unsupported method" };
  limited.tamper(async ({ method }, forward) =>
    ["eth_getLogs", "eth_getProof"].includes(method)
      ? JSON.stringify({ jsonrpc: "2.0", id: 1, error })
      : await forward(),
  );
  const blind = await deployCommand([
    ...files,
    "--rpc",
    limited.url,
    "--calldata",
    "CHAIN_POLL_MS=800",
  ]);
  expect(blind.document).toMatchObject({
    refusals: [expect.stringContaining(`cancel(${id})`)],
    pendingOperations: { isComplete: false },
  });
  const rpc = createRpcEndpoint(limited.url, 0, patienceMs);
  const osImages = [Hex.padLeft("0x01"), Hex.padLeft("0x02"), Hex.padLeft("0x03")] as const;
  const removal = AbiFunction.encodeData(membershipAbi, "removeOsImageHash", [osImages[0]]);
  const batch = [
    ...toBatch([{ to: contract, value: 0n, data: removal }], zeroWord),
    BigInt(2 * daySeconds),
  ] as const;
  const schedule = AbiFunction.encodeData(timelockControllerAbi, "scheduleBatch", batch);
  await transact(anvil, { from: multisig, to: address, data: schedule });
  const goal = deploymentGoal(
    { deployment: { contract, osImages }, composeHashes: [] },
    { osImages, composeHashes: [] },
  );
  expect((await reviewPending(rpc, goal)).conflicts).toEqual([
    expect.stringContaining("remove the OS image"),
  ]);
  const data = AbiFunction.encodeData(timelockControllerAbi, "cancel", [id]);
  await transact(anvil, { from: multisig, to: address, data });
  expect(await deploy("CHAIN_POLL_MS=800")).toMatchObject({ exitCode: 0 });
});

test("an old OS image is removed for good, and nobody goes back to it while its removal is scheduled", async () => {
  const [oldImage, newImage] = [`0x${"01".repeat(32)}`, `0x${"02".repeat(32)}`];
  const { first, deploy } = await deployCluster(
    ...terms,
    "--os-image",
    oldImage,
    "--os-image",
    newImage,
  );
  await paste(first);
  await passDays(2);
  expect((await deploy("--move-to-os-image", newImage)).text).toContain("again with --prune");
  const pruning = await deploy("--remove-os-image", oldImage);
  expect((pruning.document as Document).timelock.calls).toMatchObject([
    { what: `no longer allow the OS image ${oldImage}` },
  ]);
  await paste(pruning);
  expect((await deploy("--move-to-os-image", oldImage)).document).toMatchObject({
    refusals: [expect.stringContaining("scheduled to remove the OS image")],
  });
  await passDays(2);
  expect(await deploy("--remove-os-image", oldImage)).toMatchObject({ exitCode: 0 });
  expect(await deploy("--remove-os-image", oldImage)).toMatchObject({
    exitCode: 0,
    document: { missing: [] },
  });
});

test("allowing or removing an app's OS image fails while the opposite is scheduled", async () => {
  const image = Hex.padLeft("0x02");
  const { first, deploy, contract } = await deployCluster(
    ...terms,
    "--os-image",
    Hex.padLeft("0x01"),
  );
  const allow = () =>
    workloadCommand([user, "--os-image", image, "--contract", contract, ...signAs(operator)]);
  await paste(first);
  await passDays(2);
  await deploy();
  await paste(await allow());
  expect(await deploy("--remove-os-image", image)).toMatchObject({
    exitCode: 1,
    document: { refusals: [expect.stringContaining("scheduled to allow the OS image")] },
  });
  await passDays(2);
  expect(await allow()).toMatchObject({ exitCode: 0 });
  await paste(await deploy("--remove-os-image", image));
  expect(await allow()).toMatchObject({ exitCode: 1, document: { missing: [] } });
});

test("a pruning executes the previous one, and schedules only the rest", async () => {
  const { deploy } = await deployAndHandOver();
  for (const value of ["CHAIN_POLL_MS=700", "CHAIN_POLL_MS=800", "CHAIN_POLL_MS=900"]) {
    await paste(await deploy(value));
    await passDays(2);
    expect(await deploy()).toMatchObject({ exitCode: 0 });
    const pruning = await deploy("--prune");
    expect((pruning.document as Document).timelock.calls).toHaveLength(1);
    await paste(pruning);
  }
  await passDays(2);
  expect(await deploy("--prune")).toMatchObject({
    exitCode: 0,
    document: { missing: [], pendingOperations: { operations: [], isComplete: true } },
  });
});

describe("apps", () => {
  const firstImage = `0x${"01".repeat(32)}` as const;
  const secondImage = `0x${"02".repeat(32)}` as const;
  const thirdImage = `0x${"03".repeat(32)}` as const;

  /** The members have the first image, and the contract also allows the third for an app. */
  async function deployWithImages() {
    const images = [firstImage, secondImage, thirdImage].flatMap((hash) => ["--os-image", hash]);
    const cluster = await deployCluster(...images);
    const { contract, deploy } = cluster;
    await deploy("--move-to-os-image", firstImage, "--prune");
    const data = AbiFunction.encodeData(membershipAbi, "addOsImageHash", [thirdImage]);
    await transact(anvil, { from: operator, to: contract, data });
    return {
      ...cluster,
      workload: (...args: string[]) =>
        workloadCommand([...args, "--contract", contract, ...signAs(operator)]),
      listImages: async () => (await listAllowedEntries(openRpc(), contract))?.osImages.toSorted(),
    };
  }

  test("without a grant or a timelock, a move removes the members' old image, and no other", async () => {
    const { deploy, listImages } = await deployWithImages();
    await deploy("--move-to-os-image", secondImage);
    expect((await deploy("--prune", "--dry-run")).text).toContain("root has created as a user");
    await deploy("--prune");
    expect(await listImages()).toEqual([secondImage, thirdImage]);
  });

  test("a plan names them, and only --remove-os-image removes an image that was kept for them", async () => {
    const { deploy, workload, listImages } = await deployWithImages();
    await workload(user, "--role", "private");
    const plan = async (...args: string[]) => (await deploy("--dry-run", ...args)).text;
    const notice = `${user}\nTheir sidecars follow`;
    expect(await plan()).not.toContain(user);
    expect(await plan("CHAIN_POLL_MS=900")).toContain(notice);
    const move = await plan("--move-to-os-image", secondImage);
    expect(move).toContain(notice);
    expect(move).toContain(`--remove-os-image ${firstImage}`);

    await deploy("--move-to-os-image", secondImage, "--prune");
    await deploy("--move-to-os-image", thirdImage, "--prune");
    expect(await plan("--remove-os-image", firstImage)).toMatch(
      new RegExp(`locks out.*${user}`, "s"),
    );
    await workload(user, "--remove");
    await deploy("CHAIN_POLL_MS=900", "--prune");
    expect(await listImages()).toEqual([firstImage, secondImage, thirdImage]);

    await expect(deploy("--remove-os-image", thirdImage)).rejects.toThrow(
      "an image of the members",
    );
    await deploy("--remove-os-image", firstImage);
    expect(await listImages()).toEqual([secondImage, thirdImage]);
    expect(await plan("--remove-os-image", firstImage)).toContain("does not list the OS image");
  });

  test("under a timelock, an image is kept without a grant, and its removal names a pending one", async () => {
    const { deploy, workload } = await deployWithImages();
    await paste(await deploy(...terms, "--move-to-os-image", secondImage));
    await passDays(2);
    await deploy();
    expect((await deploy("--prune")).document).toMatchObject({
      missing: [],
      apps: { keptOsImages: [firstImage] },
    });
    const { appId } = await deployAppContract(anvil);
    await paste(await workload(appId, "--role", "private"));
    const { text } = await deploy("--remove-os-image", firstImage, "--dry-run");
    expect(text).toContain(`${appId}, any version (pending in the timelock)`);
  });
});

test("a grant with a machine is one operation, which is still found after another has allowed that machine", async () => {
  const { contract, readCluster } = await deployAndHandOver();
  const users = [user, user.replace("a1", "a2")];
  const args = ["--role", "private", "--device", "d1".repeat(32), "--contract", contract];
  const run = (name: string) => workloadCommand([name, ...args, ...signAs(operator)]);
  for (const name of users) await paste(await run(name));
  await passDays(2);
  for (const name of users) {
    const calls = [1, 2].map(() => ({ what: expect.stringContaining(name.slice(0, 40)) }));
    expect(await run(name)).toMatchObject({ exitCode: 0, document: { timelock: { calls } } });
  }
  expect((await readCluster()).workloads).toHaveLength(2);
  expect(await run(user)).toMatchObject({ exitCode: 0, document: { missing: [] } });
});

test("a scheduled removal undoes a deployment only if it calls the deployment's own contract", () => {
  const hash = Hex.padLeft("0x01");
  const { findUndoing } = deploymentGoal(
    { deployment: { contract: operator, osImages: [] }, composeHashes: [hash] },
    { osImages: [], composeHashes: [hash] },
  );
  const data = AbiFunction.encodeData(membershipAbi, "removeComposeHash", [hash]);
  expect(findUndoing?.({ to: operator, data, what: "" })).toContain("remove the compose hash");
  expect(findUndoing?.({ to: multisig, data, what: "" })).toBeNull();
});

test.each([
  { args: ["b7".repeat(20), "--role", "shop"], reason: "no version could sign in" },
  { args: [user, "--os-image", `0x${"01".repeat(32)}`], reason: "would lock out members" },
])("workload refuses a grant that cannot work: $reason", async ({ args, reason }) => {
  const settings = { kmsRoot: operator, appId: operator, genesisSize: 3 };
  const { contract } = await deployMembership(anvil, settings);
  const granting = workloadCommand([...args, "--contract", contract, ...signAs(operator)]);
  await expect(granting).rejects.toThrow(reason);
});
