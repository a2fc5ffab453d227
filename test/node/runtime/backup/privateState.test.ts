import { createHash } from "node:crypto";
import { expect, test, vi } from "vitest";
import { readResult, toRequest } from "../../../../node/src/framework/command.ts";
import type { Command } from "../../../../node/src/framework/commandTypes.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import {
  encodeFrame,
  frameKinds,
  privateMagic,
} from "../../../../node/src/runtime/backup/format.ts";
import { restoredKey } from "../../../../node/src/stateMachine/backup/finishRestore.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { withSource } from "../../../../scripts/backup/openSource.ts";
import {
  describeMissingEndorsement,
  describePrivateState,
  withoutPrivateState,
} from "../../../../scripts/backup/privateState.ts";
import { restoreSource } from "../../../../scripts/backup/restore.ts";
import type { Item, RestoreSource } from "../../../../scripts/backup/source.ts";
import {
  type BackupCluster,
  type BackupClusterOptions,
  toFile,
} from "../../../support/backupCluster.ts";
import {
  app,
  below,
  callVault,
  createPrivateCluster,
  listPrivate,
  mark,
  plantMarks,
  prefix,
  put,
} from "../../../support/privateState.ts";

async function backUpMarks(options: BackupClusterOptions = {}) {
  const old = createPrivateCluster(options);
  await plantMarks(old);
  return { old, file: await old.backUp() };
}

/** Restores what the holder of the backup's key has made of the file. The command's own checks do not bind that holder. */
function restoreChanged(
  cluster: BackupCluster,
  file: string,
  change: (source: RestoreSource) => RestoreSource | Promise<RestoreSource>,
) {
  return withSource({ file }, async (source) =>
    restoreSource(cluster.connect(), await change(source), { bump: 1_000, startsOver: false }),
  );
}

function withItems(source: RestoreSource, change: (item: Item) => Item): RestoreSource {
  return {
    ...source,
    async *readItems() {
      for await (const items of source.readItems()) yield items.map(change);
    },
  };
}

test("a backup has no private name or value, and its hash can be checked without opening them", async () => {
  const { old, file } = await backUpMarks();
  const text = (await old.readBackup()).toString("latin1");
  expect(text.startsWith(privateMagic)).toBe(true);
  expect(text).not.toContain(mark);
  const sealed = await withSource({ file }, async (source) => source.sealed);
  expect(sealed).toMatchObject({ keys: 3 });
  expect(describePrivateState(sealed).join()).toContain("WARNING");
  expect(describePrivateState(sealed, false).join()).toContain("docs/operate/migrate.md");
  expect(describePrivateState(sealed, true).join()).not.toContain("WARNING");
});

test("a missing endorsement is reported only if the contract could recover", () => {
  expect(describeMissingEndorsement({ isEndorsed: false, canRecover: true })).toHaveLength(1);
  expect(describeMissingEndorsement({ isEndorsed: false, canRecover: false })).toEqual([]);
  expect(describeMissingEndorsement({ isEndorsed: true, canRecover: true })).toEqual([]);
});

test("the first backup of format 2 is checked and restored, and its stored response is found", async () => {
  const file = "test/node/released/backup-2/private.backup";
  expect(await withSource({ file }, async ({ sealed }) => sealed?.keys)).toBe(3);
  const next = createPrivateCluster();
  await next.restore(file);
  callVault(next, "PUT /items/:id", {
    id: `${mark}-id`,
    body: `${mark}-row`,
    idempotencyKey: mark,
  });
  expect(listPrivate(next)).toMatchObject([
    { key: `${prefix}${mark}-lock`, value: `${mark}-holder` },
    { key: `${prefix}${mark}-name`, value: `${mark}-value` },
    { key: `dstack-cluster/.private/tables/vault/items/${mark}-id`, version: 1 },
  ]);
  await expect(next.ask("lease/revoke", { ID: "7" })).rejects.toThrow("permission denied");
});

test("a state without private records is backed up in format 1", async () => {
  const backup = await createPrivateCluster().readBackup();
  expect(backup.toString("latin1")).toMatch(/^dstack-cluster backup 1\n/);
});

test("a cluster with the same key restores private keys with their revisions, leases, timers and responses", async () => {
  const old = createPrivateCluster();
  await plantMarks(old);
  // These need several frames, and lie between public keys.
  for (let index = 0; index < 6; index += 1) {
    await old.ask("kv/put", put(`${prefix}large/${index}`, "v".repeat(100_000)), app);
    await old.ask("kv/put", put(`public/${index}`, "v".repeat(1_000)));
  }
  const next = createPrivateCluster();
  await next.restore(await old.backUp());
  expect(next.list("data").filter(({ key }) => key !== restoredKey)).toEqual(old.list("data"));
  const listTimers = ({ list }: BackupCluster) =>
    list("system").flatMap(({ key, value }) => (key.startsWith("service/timer/") ? value : []));
  expect(listTimers(next)).toEqual(listTimers(old));
  expect(finish(next.follower.hash())).toBe(finish(next.leader.hash()));

  const repeated = { id: `${mark}-id`, body: `${mark}-row`, idempotencyKey: mark };
  callVault(next, "PUT /items/:id", repeated);
  expect(listPrivate(next)).toEqual(listPrivate(old));
  await expect(next.ask("kv/range", below(prefix))).rejects.toThrow("permission denied");
  await expect(next.ask("lease/revoke", { ID: "7" })).rejects.toThrow("permission denied");
  await next.ask("lease/revoke", { ID: "7" }, app);
  expect(listPrivate(next)).toHaveLength(listPrivate(old).length - 1);
  // The restored state can be backed up again.
  await createPrivateCluster().restore(await next.backUp());
});

test("a private service's payment in progress is sealed, checked and restored", async () => {
  const payer = service("payer", { accounts: table(z.string(), { private: true }) });
  const pay = payer.effect("pay", z.null(), async () => null);
  payer.command("POST /pay", (c) => c.run(pay, null));
  const old = createPrivateCluster({ services: [payer] });
  const execute = (command: Command) =>
    old.commit(toRequest(payer, command, { caller: null, idempotencyKey: null }));
  const id = JSON.parse(readResult(execute(["call", "POST /pay", {}, null]).result).body);
  execute(["sent", id, 1, [{ nonce: 0, hash: "0x01", raw: mark } as never]]);
  const listSent = ({ list }: BackupCluster) =>
    list("system").flatMap(({ key, value }) => (key.startsWith("service/sent/") ? value : []));
  expect(listSent(old)).toEqual([expect.stringContaining(mark)]);
  expect((await old.readBackup()).toString("latin1")).not.toContain(mark);
  const next = createPrivateCluster({ services: [payer] });
  await next.restore(await old.backUp());
  expect(listSent(next)).toEqual(listSent(old));
});

test("a cluster with another key restores private state only if each cluster names the other", async () => {
  const standby = { appKeys: ["standby"] };
  const { recipient } = await createPrivateCluster(standby).privateSeal.readKeys();
  const alone = await backUpMarks();
  await expect(createPrivateCluster(standby).restore(alone.file)).rejects.toThrow(
    `PRIVATE_BACKUP_RECIPIENTS=${recipient}`,
  );

  const { old, file } = await backUpMarks({ privateRecipients: [recipient] });
  const { signer } = await old.privateSeal.readKeys();
  const sealed = await withSource({ file }, async (source) => source.sealed);
  expect(describePrivateState(sealed).join()).toContain(`PRIVATE_BACKUP_SIGNERS=${signer}`);
  await expect(createPrivateCluster(standby).restore(file)).rejects.toThrow("does not trust");
  const next = createPrivateCluster({ ...standby, privateSigners: [signer] });
  await next.restore(file);
  expect(listPrivate(next)).toEqual(listPrivate(old));
});

test("a cluster's own key does not count as a standby", async () => {
  const { recipient } = await createPrivateCluster().privateSeal.readKeys();
  const { privateSeal } = createPrivateCluster({ privateRecipients: [recipient] });
  expect((await privateSeal.readKeys()).otherRecipients).toEqual([]);
});

test("after a rotation of the app's key, a backup from before opens only if its signer is named", async () => {
  const { old, file } = await backUpMarks({ appKeys: ["first"] });
  const rotated = { appKeys: ["second", "first"] };
  await expect(createPrivateCluster(rotated).restore(file)).rejects.toThrow("does not trust");
  const { signer } = await old.privateSeal.readKeys();
  const next = createPrivateCluster({ ...rotated, privateSigners: [signer] });
  await next.restore(file);
  expect(listPrivate(next)).toEqual(listPrivate(old));
});

test("--without-private restores the rest into any cluster", async () => {
  const { file } = await backUpMarks();
  const next = createPrivateCluster({ appKeys: ["another"] });
  expect((await restoreChanged(next, file, withoutPrivateState)).isFinished).toBe(true);
  expect(next.list("data").map(({ key }) => key)).toEqual([
    "dstack-cluster/restored",
    "dstack-cluster/vault/counts/items",
    "public",
  ]);
});

test("--without-private ends an app's leases, and deletes the ordinary keys that they hold", async () => {
  const old = createPrivateCluster();
  await plantMarks(old);
  await old.ask("kv/put", put("held", "1", "7"), app);
  const next = createPrivateCluster();
  await restoreChanged(next, await old.backUp(), withoutPrivateState);
  expect(await next.ask("lease/timetolive", { ID: "7" })).toMatchObject({ TTL: "-1" });
  await next.pass(5);
  expect(await next.ask("lease/leases", {})).not.toHaveProperty("leases");
  expect(next.list("data").map(({ key }) => key)).not.toContain("held");
});

const changeRow = (source: RestoreSource, change: object) =>
  withItems(source, (item) =>
    item.kind === "record" && item.record.key.includes("vault/counts")
      ? { ...item, record: { ...item.record, ...change } }
      : item,
  );

test.each<[string, (source: RestoreSource) => RestoreSource | Promise<RestoreSource>, string]>([
  [
    "a public row that steers the service is changed",
    (source) => changeRow(source, { value: "9" }),
    "not those that the members signed",
  ],
  [
    "the signed hash is replaced",
    (source) => ({ ...source, signed: { stateHash: `0x${"11".repeat(32)}`, compacted: 0 } }),
    "signature",
  ],
  ["the hash is left out", (source) => ({ ...source, signed: null }), "its state's hash"],
  [
    "the old cluster is misnamed",
    (source) => {
      const cluster = {
        chainId: 1,
        contract: `0x${"11".repeat(20)}`,
        genesis: `0x${"11".repeat(32)}`,
      } as const;
      return { ...source, request: { ...source.request, cluster } };
    },
    "signature",
  ],
  [
    "the sealed records come without their signature",
    ({ sealed: _, ...source }) => source,
    "expected no private state",
  ],
  [
    "a private key is added in clear",
    async (source) => changeRow(await withoutPrivateState(source), { key: toBytes(`${prefix}x`) }),
    "expected the records of a backup",
  ],
  [
    "the sealed records are those of another backup",
    async (source) => {
      const others: Item[] = [];
      await withSource({ file: (await backUpMarks()).file }, async (other) => {
        for await (const items of other.readItems()) others.push(...items);
      });
      return withItems(source, (item) => (item.kind === "sealed" && others.shift()) || item);
    },
    "not those that the members signed",
  ],
])("no key is restored if %s", async (_name, change, reason) => {
  const { file } = await backUpMarks();
  const next = createPrivateCluster();
  await expect(restoreChanged(next, file, change)).rejects.toThrow(reason);
  expect(next.list("data")).toEqual([]);
});

test("a state that a stranger's cluster has sealed to this one is refused, also under this one's signer", async () => {
  const next = createPrivateCluster();
  const { recipient, signer } = await next.privateSeal.readKeys();
  const { file } = await backUpMarks({ appKeys: ["stranger"], privateRecipients: [recipient] });
  await expect(next.restore(file)).rejects.toThrow("does not trust");
  const disguise = (source: RestoreSource) =>
    ({ ...source, sealed: { ...source.sealed, signer } }) as RestoreSource;
  await expect(restoreChanged(next, file, disguise)).rejects.toThrow("signature");
});

test("a sealed batch is not staged for an unsigned restore that starts over while it is decrypted", async () => {
  const next = createPrivateCluster();
  const { file } = await backUpMarks();
  await withSource({ file }, async (source) => {
    const { sealed: seal, ticket, signed, request } = source;
    const send = (path: string, body: object) =>
      next
        .connect()
        .call(`/@cluster/restore${path}`, { body, headers: { "restore-ticket": ticket } });
    const begin = { ...request, bump: 1, startsOver: true };
    const recordCount = request.itemCount;
    await send("/staged", { ...begin, seal, staged: { recordCount, signed } });
    const { decrypt } = next.privateSeal;
    vi.spyOn(next.privateSeal, "decrypt").mockImplementation(async (bytes) => {
      await send("/staged", { ...begin, staged: { recordCount, signed: null } });
      return await decrypt(bytes);
    });
    const items: Item[] = [];
    for await (const some of source.readItems()) items.push(...some);
    const batch = items.find((item) => item.kind === "sealed")?.content ?? {};
    expect(await send("/batches?position=0&sealed=true", batch)).toMatchObject({ position: 0 });
  });
});

test("a cluster with private keys is not empty, and does not name them", async () => {
  const { file } = await backUpMarks();
  const next = createPrivateCluster();
  await next.ask("kv/put", put(`${prefix}${mark}`, "1"), app);
  await expect(next.restore(file)).rejects.toThrow("because it has private keys:");
});

test("the check notices a file from which sealed records are missing", async () => {
  const { old } = await backUpMarks();
  const backup = await old.readBackup();
  const kept = [backup.subarray(0, privateMagic.length)];
  for (let offset = privateMagic.length; frameKinds[backup[offset] ?? 0] !== "end";) {
    const frame = backup.subarray(offset, offset + 5 + backup.readUInt32BE(offset + 1));
    if (frameKinds[frame[0] ?? 0] !== "sealed") kept.push(frame);
    offset += frame.length;
  }
  const content = Buffer.concat(kept);
  const end = encodeFrame(frameKinds, "end", createHash("sha256").update(content).digest());
  const file = await toFile(Buffer.concat([content, end]));
  await expect(withSource({ file }, async () => null)).rejects.toThrow(
    "private state is incomplete",
  );
});
