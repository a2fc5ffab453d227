/** The list of a real timelock's pending operations, and `verify --min-delay`, through endpoints with real plans' limits. */

import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { workloadsAbi } from "../../../node/src/chain/abi/workloads.abi.ts";
import { workloadsContract } from "../../../node/src/chain/contract/workloads.ts";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../node/src/chain/errors.ts";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import { timelockControllerAbi as timelockAbi } from "../../../scripts/contracts/timelockController.ts";
import { checkTimelock } from "../../../scripts/doctor/timelock.ts";
import { listStorage } from "../../../scripts/lib/listStorage.ts";
import { readController } from "../../../scripts/verify/audit/readContractFacts.ts";
import { main as verifyCommand } from "../../../scripts/verify/main.ts";
import { checkMinDelay } from "../../../scripts/verify/timelock/checkMinDelay.ts";
import { formatPending } from "../../../scripts/verify/timelock/describePending.ts";
import { toUnreadOperations } from "../../../scripts/verify/timelock/listPending.ts";
import {
  computeSlotHash,
  toBatch,
  zeroWord,
} from "../../../scripts/verify/timelock/operationId.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";
import { daySeconds, delaySeconds, hash, multisig, useTimelockChain } from "./ownedContract.ts";

const allowCode = AbiFunction.encodeData(membershipAbi, "addComposeHash", [hash]);
const incomplete = "the list of pending operations may be incomplete";
const { anvil, rpc, send, deployOwned, storeOperation } = await useTimelockChain();

async function passDays(days: number): Promise<void> {
  await anvil.rpc("evm_increaseTime", [days * daySeconds]);
  await anvil.rpc("evm_mine");
}

type Plan = {
  readonly logBlocksMax?: number;
  readonly keptBlocks?: number;
  readonly lacksProofs?: boolean;
};

/** Shows anvil's chain with five blocks a second, as on Base, and only its newest state. */
function openPlan({ logBlocksMax = Infinity, keptBlocks = Infinity, lacksProofs }: Plan) {
  const methods: string[] = [];
  const call: Endpoint["call"] = async (method, params) => {
    methods.push(method);
    const refusal = (text: string) => new RpcRefusal(-32_000, text, null, { method, status: 200 });
    if (method === "eth_getProof" && lacksProofs) throw refusal("unsupported method");
    if (method !== "eth_getLogs" && method !== "eth_getBlockByNumber") {
      if (params.at(-1) !== "latest") throw refusal("missing trie node");
      return await rpc.call(method, params);
    }
    const head = await anvil.rpc<{ timestamp: string }>("eth_getBlockByNumber", ["latest", false]);
    const newest = 5 * Number(head.timestamp) + 4;
    if (method === "eth_getBlockByNumber") {
      const number = params[0] === "latest" ? newest : Number(params[0]);
      if (newest - number > keptBlocks) throw refusal("not on your plan");
      return {
        ...head,
        number: Hex.fromNumber(number),
        timestamp: Hex.fromNumber(Math.floor(number / 5)),
      };
    }
    const filter = params[0] as { fromBlock: string; toBlock: string };
    const [from, to] = [Number(filter.fromBlock), Number(filter.toBlock)];
    if (to - from >= logBlocksMax) throw refusal("block range is too wide");
    if (newest - from > keptBlocks) throw refusal("not on your plan");
    const logs = await anvil.rpc<{ blockTimestamp: string }[]>(method, [
      { ...filter, fromBlock: "0x0", toBlock: "latest" },
    ]);
    return logs.filter(
      ({ blockTimestamp: time }) => from <= 5 * Number(time) && 5 * Number(time) <= to,
    );
  };
  return { name: "provider", call, methods };
}

test("verify and doctor list each call in words while no member runs, until it is cancelled", async () => {
  const { contract, timelock, schedule, cancel } = await deployOwned();
  const grant = (cluster: Hex.Hex, role: string) =>
    AbiFunction.encodeData(workloadsAbi, "allow", [cluster, multisig, zeroWord, role]);
  const id = await schedule([
    [contract, allowCode],
    [workloadsContract, grant(contract, "a\n\u202eb")],
    [workloadsContract, grant(multisig, "private")],
    [timelock, AbiFunction.encodeData(timelockAbi, "updateDelay", [0n])],
    [timelock, AbiFunction.encodeData(timelockAbi, "grantRole", [zeroWord, multisig])],
    [contract, Hex.slice(allowCode, 0, 8)],
    [multisig, allowCode],
  ]);
  const verify = (...args: string[]) => verifyCommand([contract, "--rpc", anvil.url, ...args]);
  const { text = "" } = await verify("--min-delay", "2d");
  expect(text.split("\n").filter((line) => line.startsWith("  - "))).toEqual([
    `  - allow the compose hash ${hash}, whose code can read all data`,
    `  - grant the role "a\\n\\u202eb" to the app ${multisig.slice(2)}, in any version that the app's contract allows`,
    `  - call allow(${multisig}, ${multisig}, ${zeroWord}, "private") of the contract that lists workloads`,
    "  - change the timelock's delay to 0s",
    `  - give ${multisig} the timelock's role DEFAULT_ADMIN_ROLE`,
    `  - make an unknown call to ${contract}, with the data ${Hex.slice(allowCode, 0, 8)}`,
    `  - make an unknown call to ${multisig}, with the data ${allowCode}`,
  ]);
  expect(text).toMatch(
    new RegExp(`ready to execute at 20.*cancel\\(${id}\\).*--acknowledge ${id}\\).$`, "s"),
  );
  expect((await verify("--min-delay", "3d", "--acknowledge", id)).document).toMatchObject({
    pendingOperations: { isComplete: true, operations: [{ id, state: "waiting" }] },
    minDelay: { failures: [`the owner ${timelock} has a delay of 2d, expected at least 3d`] },
  });
  expect(
    await checkTimelock([rpc], contract, { members: [], timeoutMs: patienceMs }),
  ).toMatchObject([
    { result: "doubtful", remedy: expect.stringContaining(id) },
    { check: "armed recovery", result: "well" },
    { check: "guardian", result: "doubtful" },
  ]);

  await cancel(id);
  expect((await verify()).text).toContain("No operation is pending");
  await expect(verify("--acknowledge", id)).rejects.toThrow("expected --min-delay");
  await expect(verify("--min-delay", "2")).rejects.toThrow("Expected 1 to 999");
  await expect(verify("--min-delay", "2d", "--acknowledge", "0x12")).rejects.toThrow(
    "64 hex digits",
  );
});

test.each([5, 10])(
  "a plan with %i blocks a query finds an operation of a year ago among 100 executed ones",
  async (logBlocksMax) => {
    const { contract, timelock, schedule, list, findFailures } = await deployOwned();
    for (let count = 0; count < 100; count += 1)
      await storeOperation(timelock, Hex.fromNumber(count, { size: 32 }), 1);
    const free = openPlan({ logBlocksMax });
    expect(await findFailures(free)).toEqual([]);
    expect(free.methods.splice(0).length).toBeLessThanOrEqual(14);

    const id = await schedule([[contract, allowCode]]);
    await passDays(365);
    expect(await list(free)).toMatchObject({
      isComplete: true,
      operations: [{ id, state: "ready", calls: [{ data: allowCode }] }],
    });
    expect(free.methods.length).toBeLessThanOrEqual(50);
  },
);

test("an operation whose events are out of reach fails the check until its id is acknowledged", async () => {
  const { contract, schedule, list, findFailures } = await deployOwned();
  const id = await schedule([[contract, allowCode]], 3 * daySeconds);
  await passDays(2);
  for (const free of [
    openPlan({ logBlocksMax: 100, keptBlocks: 127 }),
    openPlan({ logBlocksMax: 10 }),
  ]) {
    expect(await findFailures(free, hash)).toEqual(["an operation with unknown calls is pending"]);
    expect(await findFailures(free, id)).toEqual([]);
    expect((await list(free, rpc)).operations).toMatchObject([{ id, calls: [{ to: contract }] }]);
  }
});

test("without proofs, only a search that reaches the timelock's creation is complete", async () => {
  const { contract, schedule, cancel, list, findFailures } = await deployOwned();
  await cancel(await schedule([[contract, allowCode]]));
  await cancel(await schedule([[multisig, allowCode]]));
  const id = await schedule([[contract, allowCode]]);
  await passDays(1);
  const free = openPlan({ logBlocksMax: 5, lacksProofs: true });
  expect(await findFailures(free)).toEqual([incomplete]);
  expect(formatPending(await list(free))).toEqual([expect.stringContaining("was cut short"), ""]);
  expect(await list(free, openPlan({ lacksProofs: true }))).toMatchObject({
    isComplete: true,
    operations: [{ id, calls: [{ data: allowCode }] }],
  });
});

test("known code with a planted operation fails the check, with and without proofs", async () => {
  const { timelock, findFailures } = await deployOwned("0x01");
  expect(await findFailures(rpc)).toEqual([]);
  await storeOperation(timelock, hash, 2);
  expect(await findFailures(rpc)).toEqual(["an operation with unknown calls is pending"]);
  expect(await findFailures(openPlan({ lacksProofs: true }))).toEqual([incomplete]);
});

test("slots whose hashes are too alike to list are found through the events, or reported as missing", async () => {
  const { schedule, list, findFailures } = await deployOwned("0x02");
  const ids = [await schedule([[multisig, "0x1fb2"]]), await schedule([[multisig, "0x213c"]])];
  expect(new Set(ids.map((id) => computeSlotHash(id).slice(2, 8))).size).toBe(1);
  await passDays(1);
  expect(await list(rpc)).toMatchObject({ isComplete: true, operations: { length: 2 } });
  expect(await findFailures(openPlan({ logBlocksMax: 10 }))).toEqual([incomplete]);
});

test("events that do not match an operation's id are not shown as its calls", async () => {
  const { contract, schedule, list } = await deployOwned();
  const id = await schedule([[contract, allowCode]]);
  const harmless = AbiFunction.encodeData(membershipAbi, "removeComposeHash", [hash]);
  const call: Endpoint["call"] = async (...args) =>
    JSON.parse(
      JSON.stringify(await rpc.call(...args)).replace(allowCode.slice(2), harmless.slice(2)),
    );
  expect((await list({ ...rpc, call })).operations).toMatchObject([{ id, calls: null }]);
});

test("a pending owner must be a known timelock too", async () => {
  const { offerTo, findFailures } = await deployOwned();
  await offerTo(multisig);
  expect(await findFailures(rpc)).toEqual([`the pending owner ${multisig} is not a timelock`]);

  const imitation = Hex.padLeft("0xfa4e", 20);
  // Returns 0xffffff for every call.
  await anvil.rpc("anvil_setCode", [imitation, "0x62ffffff5f5260205ff3"]);
  await offerTo(imitation);
  expect(await findFailures(rpc)).toEqual([
    expect.stringContaining("its code is unknown"),
    incomplete,
  ]);
});

test.for([
  { what: "an account that delegates to a timelock", kind: "account" },
  { what: "a contract without a delay", kind: "contract" },
])("$what does not count as a timelock", async ({ kind }) => {
  const { timelock } = await deployOwned();
  const address = Hex.padLeft("0xde1e", 20);
  const reverts = "0x5f5ffd";
  await anvil.rpc("anvil_setCode", [
    address,
    kind === "account" ? Hex.concat("0xef0100", timelock) : reverts,
  ]);
  expect(await readController(rpc, address)).toEqual({ kind, address });
});

test("an operation that imitates the timelock's creation does not end the search for events", async () => {
  const { contract, timelock, schedule, findFailures } = await deployOwned();
  const setDelay = (seconds: number) =>
    AbiFunction.encodeData(timelockAbi, "updateDelay", [BigInt(seconds)]);
  const grantRole = AbiFunction.encodeData(timelockAbi, "grantRole", [hash, multisig]);
  await schedule([[contract, allowCode]]);
  for (const batch of [[setDelay(0)], [setDelay(delaySeconds), grantRole]]) {
    await schedule(batch.map((data) => [timelock, data]));
    await passDays(3);
    const calls = batch.map((data) => ({ to: timelock, data, value: 0n }));
    await send(
      multisig,
      timelock,
      AbiFunction.encodeData(timelockAbi, "executeBatch", toBatch(calls, hash)),
    );
  }
  expect(await findFailures(openPlan({ logBlocksMax: 100, lacksProofs: true }))).toEqual([
    incomplete,
  ]);
});

test("an endpoint cannot postpone an operation, and a search that fails at all endpoints is reported", async () => {
  const { contract, schedule, list } = await deployOwned();
  await schedule([[contract, allowCode]]);
  const { operations } = await list(rpc);
  const selector = AbiFunction.getSelector(AbiFunction.fromAbi(timelockAbi, "getTimestamp"));
  const plan = openPlan({ lacksProofs: true });
  const postpone: Endpoint["call"] = async (method, params) =>
    Object(params[0]).data?.startsWith(selector)
      ? Hex.padLeft("0xffffffff")
      : plan.call(method, params);
  expect((await list({ ...plan, call: postpone }, rpc)).operations).toEqual(operations);
  expect((await list(rpc, { ...plan, call: postpone })).operations).toEqual(operations);

  const fail: Endpoint["call"] = (method, params) =>
    method === "eth_getBlockByNumber"
      ? Promise.reject(unreachable("status 503"))
      : rpc.call(method, params);
  const unread = await list({ ...rpc, call: fail }).catch(toUnreadOperations);
  expect(formatPending(unread).join()).toContain("status 503");
  expect(checkMinDelay(unread, { seconds: 1, acknowledged: [] }).failures).toEqual([incomplete]);
});

test("storage of any size is listed exactly, and not at all if an endpoint withholds a node", async () => {
  const address = Hex.padLeft("0x5707", 20);
  await anvil.rpc("anvil_setCode", [address, "0x00"]);
  const expected = new Map<Hex.Hex, bigint>();
  for (let count = 1; count <= 32; count += 1) {
    const slot = Hash.keccak256(Hex.fromNumber(count, { size: 32 }));
    const value = 3n ** BigInt(count - 1);
    await anvil.rpc("anvil_setStorageAt", [address, slot, Hex.fromNumber(value, { size: 32 })]);
    expected.set(Hash.keccak256(slot), value);
    if (Number.isInteger(Math.log2(count)))
      expect(await listStorage(rpc, address)).toEqual(expected);
  }
  const hidden = [...expected.keys()][0]?.slice(-40);
  const call: Endpoint["call"] = async (...args) =>
    JSON.parse(JSON.stringify(await rpc.call(...args)).replaceAll(`${hidden}01`, `${hidden}02`));
  expect(await listStorage({ ...rpc, call }, address)).toBeNull();
});

/** @returns a function that runs doctor's check, and the means to schedule a recovery */
async function prepareRecovery() {
  const owned = await deployOwned();
  const endpoint = await serveHttp((_, response) => response.end("{}"));
  async function diagnose(endpoints: [Endpoint, ...Endpoint[]], members = [{ endpoint }]) {
    const all = await checkTimelock(endpoints, owned.contract, { members, timeoutMs: patienceMs });
    return all.find(({ check }) => check === "armed recovery");
  }
  async function declare(number: number) {
    const head = await anvil.rpc<{ timestamp: string }>("eth_getBlockByNumber", ["latest", false]);
    const definition = AbiFunction.fromAbi(membershipAbi, "declareRecovery");
    const zeros = Hex.concat(AbiFunction.getSelector(definition), Hex.padLeft("0x", 1_024));
    const [blank] = decodeData(definition, zeros);
    const expiry = BigInt(Number(head.timestamp) + 31 * daySeconds);
    const request = { ...blank, number: BigInt(number), expiry };
    return await owned.schedule([[owned.contract, AbiFunction.encodeData(definition, [request])]]);
  }
  return { diagnose, declare };
}

test("doctor fails for an armed recovery while members serve, until its printed call is sent", async () => {
  const { diagnose, declare } = await prepareRecovery();
  const id = await declare(1);
  expect((await diagnose([rpc]))?.result).toBe("ill");
  await passDays(20);
  const limited = openPlan({ logBlocksMax: 5 });
  const { result, found, remedy = "" } = (await diagnose([limited])) ?? {};
  expect([result, found]).toEqual(["ill", expect.stringContaining("execute recovery 1 now")]);
  expect(remedy).toContain(`cancel(${id})`);
  expect((await diagnose([limited], []))?.result).toBe("doubtful");

  for (const plan of [{ logBlocksMax: 5, lacksProofs: true }, { keptBlocks: 127 }]) {
    expect((await diagnose([openPlan(plan)]))?.isUnjudged).toBe(true);
    expect((await diagnose([openPlan(plan), limited]))?.result).toBe("ill");
  }

  const [, to = "", data] = /to (0x\w+), data (0x\w+)$/.exec(remedy) ?? [];
  await send(multisig, to, data as Hex.Hex);
  expect((await diagnose([limited]))?.result).toBe("well");
});

test("doctor does not fail for a recovery that has expired, or has another number than the next", async () => {
  const { diagnose, declare } = await prepareRecovery();
  await declare(1);
  await passDays(32);
  await declare(2);
  expect((await diagnose([rpc]))?.result).toBe("well");
});

test.each([
  ["unknown", "announced", "its code is unknown"],
  ["plain", "announced", "its constructor is unknown"],
  ["plain", "partial", "was cut short"],
] as const)(
  "a list may be incomplete for %s code with %s coverage: %s",
  (code, coverage, reason) => {
    const timelock = { delaySeconds: 60, code, coverage };
    const owners = [{ role: "owner", address: "0x71", timelock }] as const;
    expect(formatPending({ owners, operations: [], isComplete: false }).join()).toContain(reason);
  },
);
