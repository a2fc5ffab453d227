/** Members under different KMS roots, connected by function calls. */
import { createHash } from "node:crypto";
import { expect, test, vi } from "vitest";
import {
  type Boot,
  bootKey,
  type MemberId,
  memberId,
} from "../../../../node/src/consensus/state/ids.ts";
import { createAppSecretReader } from "../../../../node/src/runtime/secrets/appSecrets.ts";
import {
  createKeyring,
  type KmsRoots,
  type SecretsByRoot,
  secretsPerRootMax,
} from "../../../../node/src/runtime/secrets/keyring.ts";
import {
  createSecretExchange,
  type SecretExchange,
} from "../../../../node/src/runtime/secrets/secretExchange.ts";
import {
  createSharedSecrets,
  openSealKeys,
} from "../../../../node/src/runtime/secrets/sharedSecrets.ts";

const [oldRoot, newRoot] = [`0x${"0a".repeat(20)}`, `0x${"0b".repeat(20)}`];
const secretOf = (root: string, path: string) =>
  createHash("sha256").update(`${root} ${path}`).digest("hex");
const both: KmsRoots = { allowed: [oldRoot, newRoot], generation: 0 };
const onlyNew: KmsRoots = { allowed: [newRoot], generation: 1 };

function createCluster(recoveredRoot?: string) {
  const chain = { roots: both };
  const connected = new Map<Boot, { root: string; exchange: SecretExchange }>();
  const members: MemberId[] = [];
  let count = 0;

  function start(ownRoot: string, { agentRoot = ownRoot, saved = {} as SecretsByRoot } = {}) {
    count += 1;
    const self = {
      member: memberId(`0x${`${count}`.repeat(40)}`),
      bootKey: bootKey(`${count}`.repeat(64)),
    };
    members.push(self.member);
    const disk = { saved };
    const deriveAtAgent = async (path: string) => secretOf(agentRoot, path);
    const keyring = createKeyring({
      ownRoot,
      derive: agentRoot === ownRoot ? deriveAtAgent : null,
      saved,
      save: async (secrets) => void Object.assign(disk, { saved: secrets }),
      log: { warn: () => undefined },
    });
    const readRoots = async () => chain.roots;
    const exchange = createSecretExchange({
      keyring,
      readRoots,
      listConnected: () => [...connected.keys()].filter((boot) => boot !== self),
      listOtherMembers: () => members.filter((member) => member !== self.member),
      findRoot: (boot) => connected.get(boot)?.root ?? null,
      async request(to, request) {
        const peer = connected.get(to);
        if (peer === undefined || request.kind !== "service") throw new Error("unreachable");
        return {
          kind: "service",
          answer: await peer.exchange.handleRequest(self, request.payload),
        };
      },
      nowMs: () => 0,
    });
    connected.set(self, { root: ownRoot, exchange });
    const secrets = createSharedSecrets({
      keyring,
      readRoots,
      exchange,
      readRecoveredRoot: () => recoveredRoot,
    });
    return {
      ...secrets,
      ...exchange,
      self,
      keyring,
      disk,
      readPassword: createAppSecretReader(secrets, deriveAtAgent),
      stop: () => connected.delete(self),
    };
  }
  return { chain, start };
}

test("a member of the new root gets a secret that nobody has used yet from a member of the old root", async () => {
  const { start } = createCluster();
  start(oldRoot);
  expect(await start(newRoot).current("a")).toMatchObject({
    secret: secretOf(oldRoot, "a"),
    generation: 0,
  });
});

test("a secret outlives the member that derived it, and a boot under the new root", async () => {
  const { start } = createCluster();
  const [first, second] = [start(oldRoot), start(oldRoot)];
  await first.current("a");
  await first.sweep();
  for (const member of [first, second]) member.stop();
  const restarted = start(oldRoot, { agentRoot: newRoot, saved: second.disk.saved });
  expect((await restarted.current("a")).secret).toBe(secretOf(oldRoot, "a"));
});

test("a secret that no member can derive any more is an error, and never one of the new root", async () => {
  const { start } = createCluster();
  for (const member of [start(oldRoot, { agentRoot: newRoot }), start(newRoot)])
    await expect(member.current("a")).rejects.toThrow(/which dstack has replaced/);
});

test("a member of the old root never gets the secrets of the new root", async () => {
  const { chain, start } = createCluster();
  const [old, next] = [start(oldRoot), start(newRoot)];
  await next.keyring.get(newRoot, "a");
  for (const roots of [both, onlyNew]) {
    chain.roots = roots;
    await next.sweep();
    await old.fetch({ root: newRoot, path: "a" });
    expect(next.keyring.select(roots, oldRoot)).toEqual({});
    expect(old.disk.saved).toEqual({});
  }
});

test("a member of the old root cannot plant secrets of the new root", async () => {
  const { start } = createCluster();
  const next = start(newRoot);
  const request = { secrets: { [newRoot]: { a: "00".repeat(32) } } };
  await next.handleRequest(start(oldRoot).self, Buffer.from(JSON.stringify(request)));
  expect(next.keyring.roots()).toEqual([]);
});

test("the secrets change when the old root is removed, and later members get the former ones", async () => {
  const { chain, start } = createCluster();
  const [old, next] = [start(oldRoot), start(newRoot)];
  await next.current("a");
  expect(await next.former("a")).toEqual([]);
  old.stop();
  chain.roots = onlyNew;
  for (const member of [next, start(newRoot)]) {
    expect(await member.current("a")).toMatchObject({
      secret: secretOf(newRoot, "a"),
      generation: 1,
    });
    expect(await member.former("a")).toEqual([secretOf(oldRoot, "a")]);
  }
});

test("a member that has not received the former secrets does not claim that there are none", async () => {
  const { chain, start } = createCluster();
  chain.roots = onlyNew;
  start(newRoot).stop();
  start(newRoot);
  await expect(start(newRoot).former("a")).rejects.toThrow(/no member has sent/);
});

test("after a recovery, a member does not wait for former secrets that were lost with the old disks", async () => {
  const { chain, start } = createCluster(newRoot);
  chain.roots = onlyNew;
  start(newRoot).stop();
  expect(await start(newRoot).former("a")).toEqual([]);
});

test("the secrets are the same as before once a root that was removed too early is the oldest again", async () => {
  const { chain, start } = createCluster();
  const [old, next] = [start(oldRoot), start(newRoot)];
  const { secret } = await next.current("a");
  chain.roots = { ...both, generation: 2 };
  for (const member of [old, next]) {
    expect((await member.current("a")).secret).toBe(secret);
    expect(await member.former("a")).toEqual([]);
  }
});

test("snapshots are sealed with the key of the root in use, and opened with any", async () => {
  const { chain, start } = createCluster();
  const [old, next] = [start(oldRoot), start(newRoot)];
  const oldKey = (await openSealKeys(old.keyring, () => chain.roots)).current();
  const keys = await openSealKeys(next.keyring, () => chain.roots);
  await next.sweep();
  expect(keys.current()).toEqual(oldKey);
  chain.roots = onlyNew;
  expect(keys.current()).toEqual(Buffer.from(secretOf(newRoot, "snapshot/seal"), "hex"));
  expect(keys.accepted()).toContainEqual(oldKey);
});

test("a password of connect --secret never changes, and needs the ticket of the node's own guest agent", async () => {
  const { chain, start } = createCluster();
  start(oldRoot);
  const { readPassword } = start(newRoot);
  const ticket = (root: string) => secretOf(root, "members-app/ticket");
  for (const roots of [both, onlyNew]) {
    chain.roots = roots;
    expect(await readPassword("db", ticket(newRoot))).toBe(
      secretOf(oldRoot, "members-app/secret/db"),
    );
  }
  for (const wrong of [ticket(oldRoot), ""])
    await expect(readPassword("db", wrong)).rejects.toMatchObject({
      fault: { code: "command.denied" },
    });
});

test("secrets are still derived while the keyring is full or cannot be saved", async () => {
  const paths = Array.from({ length: secretsPerRootMax - 1 }, (_, at) => [at, "00".repeat(32)]);
  const warn = vi.fn();
  const keyring = createKeyring({
    ownRoot: oldRoot,
    derive: async (path) => secretOf(oldRoot, path),
    saved: { [oldRoot]: Object.fromEntries(paths) },
    save: () => Promise.reject(new Error("the disk is full")),
    log: { warn },
  });
  for (const path of ["a", "b"])
    expect(await keyring.get(oldRoot, path)).toBe(secretOf(oldRoot, path));
  expect([keyring.list("a").size, keyring.list("b").size]).toEqual([1, 0]);
  expect(warn).toHaveBeenCalledWith(expect.anything(), "the shared secrets could not be saved");
});
