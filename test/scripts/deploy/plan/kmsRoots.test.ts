import { afterAll, beforeAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import type { RunningMember } from "../../../../scripts/deploy/plan/allowlists.ts";
import { type KmsRootState, planKmsRoots } from "../../../../scripts/deploy/plan/kmsRoots.ts";
import type { Address, Bytes32 } from "../../../../scripts/deploymentState/deployment.ts";
import {
  type KmsReader,
  kmsReader,
  rootKeyToAddress,
} from "../../../../scripts/deploymentState/kms.ts";
import { checkKmsRoot } from "../../../../scripts/doctor/contract.ts";
import { checkMemberRoot } from "../../../../scripts/doctor/members.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { deployKms } from "../../../support/kms.ts";
import { patienceMs } from "../../../support/patience.ts";

const address = (byte: string): Address => `0x${byte.repeat(20)}`;
const [first, second, third] = [address("0a"), address("0b"), address("0c")];
const hash: Bytes32 = `0x${"1d".repeat(32)}`;
const measurements = { composeHash: hash, deviceId: hash, osImageHash: hash };
const member = (kmsRoot: Address): RunningMember => ({ name: "node1", measurements, kmsRoot });
const lost = address("4f");

let anvil: Anvil;
beforeAll(async () => {
  anvil = await startAnvil();
});
afterAll(() => anvil.stop());

/** The plan of `deploy --prune` while the KMS uses the third root. */
function plan(
  membership: Partial<KmsRootState["membership"]>,
  runningMembers = [member(third)],
  prune = true,
) {
  const started = {
    kmsRoot: first,
    kmsRoots: [first, second, third],
    mandate: 1,
    nodes: new Map(),
  };
  const { calls, problems, later } = planKmsRoots(
    { prune, deployment: { lost: [lost] } },
    { kmsRoot: third, membership: { ...started, ...membership }, runningMembers },
  );
  return { calls: calls.map(({ what }) => what), problems, later: later.join("\n") };
}

test("deploy allows a new root, and names the members to replace", () => {
  expect(plan({ kmsRoots: [first] }, [member(first)])).toMatchObject({
    calls: [`also accept keys of the KMS root ${third}`],
    later: expect.stringContaining("--member node1=…"),
  });
});

test("deploy --phala names the members to replace with an option that it accepts", () => {
  const hosting = { provider: "phala", members: {}, kmsRoot: first, hasServed: true } as const;
  const membership = { kmsRoot: first, kmsRoots: [first], mandate: 1, nodes: new Map() };
  const { later } = planKmsRoots(
    { prune: false, deployment: { lost: [], hosting } },
    { kmsRoot: third, membership, runningMembers: [member(first)] },
  );
  expect(later.join()).toContain("--remove node1");
});

test("deploy removes no root without --prune", () => {
  expect(plan({}, [member(third)], false)).toMatchObject({
    calls: [],
    later: expect.stringContaining("Run this with --prune"),
  });
});

test("deploy --prune removes the oldest root last, and asks for a new backup", () => {
  expect(plan({}).later).toContain("Take a new backup");
  expect(plan({}).calls).toEqual(
    [second, first].map((root) => `no longer accept keys of the KMS root ${root}`),
  );
});

test("deploy --prune removes no root while a member has it, is silent, or has not left yet", () => {
  expect(plan({}, [member(third), member(second)]).calls).toEqual([]);
  expect(plan({}, [{ name: "node1", measurements: { unknown: "timeout" } }]).calls).toEqual([]);
  const nodes = new Map([[lost, { standing: "active", slot: 0, tokenId: 1n } as const]]);
  expect(plan({ nodes }).calls).toEqual([]);
});

test.each([
  ["is no longer allowed", [third]],
  ["was allowed again after the new root", [third, first]],
])("deploy changes no root and names the way out if a member's root %s", (_, kmsRoots) => {
  expect(plan({ kmsRoots }, [member(first)])).toEqual({
    calls: [],
    problems: [expect.stringMatching(/root of node1.*#if-the-old-root-was-removed-too-early/)],
    later: "",
  });
});

test("deploy and doctor name the way out for a contract that cannot allow another root", () => {
  const wayOut = expect.stringContaining("dstack-cluster move");
  expect(plan({ kmsRoots: null })).toMatchObject({ calls: [], problems: [wayOut] });
  const membership = { kmsRoot: first, kmsRoots: null, mandate: 1 };
  expect(checkKmsRoot(third, { current: 1n, latest: 1n }, membership)).toMatchObject({
    result: "ill",
    remedy: wayOut,
  });
});

test("doctor names the way out for a member whose root is no longer allowed", () => {
  expect(checkMemberRoot("node1", first, [first, second])).toEqual([]);
  expect(checkMemberRoot("node1", first, [second])).toMatchObject([
    { result: "ill", remedy: expect.stringContaining("#if-the-old-root-was-removed-too-early") },
  ]);
});

test("doctor warns of an announced root, and of an old root that is still allowed", () => {
  const check = (kmsRoots: readonly Address[], latest: bigint) =>
    checkKmsRoot(second, { current: 1n, latest }, { kmsRoot: first, kmsRoots, mandate: 1 }).result;
  expect(check([second], 1n)).toBe("well");
  expect(check([second], 2n)).toBe("doubtful");
  expect(check([first, second], 1n)).toBe("doubtful");
});

test("the KMS's root and OS images are those of its current epoch", async () => {
  const kms = await deployKms(anvil);
  const reader = kmsReader(createRpcEndpoint(anvil.url, 0, patienceMs), kms.address as Address);
  const readImages = () =>
    Promise.all([kms.osImageHash as Bytes32, hash].map(reader.allowsOsImage));
  const root = await reader.root();
  await kms.announceRoot(1);
  expect(await reader.epochs()).toEqual({ current: 0n, latest: 1n });
  expect(await readImages()).toEqual([true, false]);
  await kms.activateRoot(1, [hash]);
  expect(await reader.root()).not.toBe(root);
  expect(await readImages()).toEqual([false, true]);
});

test.each<{ what: string; read: (reader: KmsReader) => Promise<unknown> }>([
  { what: "root", read: (reader) => reader.root() },
  { what: "CA key", read: (reader) => reader.caKey() },
  { what: "apps", read: (reader) => reader.isRegistered(first) },
  { what: "OS images", read: (reader) => reader.allowsOsImage(hash) },
])("a read of the KMS's $what distinguishes a wrong address from an outage", async ({ read }) => {
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  await expect(read(kmsReader(rpc, lost))).rejects.toThrow("is not dstack's KMS contract");
  const down = { name: "down", call: () => Promise.reject(unreachable("status 503")) };
  await expect(read(kmsReader(down, lost))).rejects.toThrow("status 503");
});

test("a KMS without a root key is reported as such", () => {
  expect(() => rootKeyToAddress("0x")).toThrow("expected 33 bytes, found none");
});
