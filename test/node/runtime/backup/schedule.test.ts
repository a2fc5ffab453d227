import { afterEach, describe, expect, test, vi } from "vitest";
import {
  type BackupStore,
  formatBackupKey,
} from "../../../../node/src/runtime/backup/backupStore.ts";
import type { OpenBackup } from "../../../../node/src/runtime/backup/backups.ts";
import {
  createSchedule,
  type ScheduleOptions,
} from "../../../../node/src/runtime/backup/schedule.ts";
import {
  readIncompleteBackup,
  readLastBackup,
} from "../../../../node/src/stateMachine/backup/lastBackup.ts";
import {
  claimMs,
  readScheduleClaim,
  updateScheduleClaim,
} from "../../../../node/src/stateMachine/backup/scheduleClaim.ts";
import type { Transaction } from "../../../../node/src/stateMachine/transaction.ts";
import type { Bytes } from "../../../../node/src/store/bytes.ts";
import { createBackupCluster } from "../../../support/backupCluster.ts";
import { recordingLog } from "../../../support/recorders.ts";

const hourMs = 3_600_000;

afterEach(() => void vi.useRealTimers());

/** A cluster with an hourly schedule, reduced to its internal keys and its clock. */
function createCluster(objects = new Set<string>(), headerFields: object = {}) {
  const keys = new Map<string, Bytes>();
  const lookup = (key: string) => keys.get(key) ?? null;
  const clock = { nowMs: 1_000 * hourMs + 5 };
  /** The number of lost values in each of the next backups that are opened. */
  const losses: number[] = [];
  const uploads = new Set<string>();
  const store: BackupStore = {
    locate: (key) => `s3://bucket/${key}`,
    upload: async (key, chunks) => {
      for await (const _ of chunks);
      objects.add(key);
    },
    list: async () => [...objects],
    delete: async (key) => void objects.delete(key),
    listUploads: async () => [...uploads].map((key) => ({ key, uploadId: "1" })),
    abortUpload: async ({ key }) => void uploads.delete(key),
  };

  const send: ScheduleOptions["send"] = async (command) => {
    const put = (_space: string, key: string, value: Bytes) => keys.set(key, value);
    const transaction = { lookup, put, position: { timeMs: clock.nowMs } };
    const outcome = updateScheduleClaim(
      transaction as unknown as Transaction,
      JSON.stringify(command),
    );
    return (outcome.kind === "applied" && outcome.result) || null;
  };

  async function open(): Promise<OpenBackup> {
    const header = { time: clock.nowMs, revision: 7, ...headerFields };
    const lostValues = losses.shift() ?? 0;
    const summarize = () => ({ ...header, bytes: 9 - lostValues, lostValues, missingFiles: [] });
    return {
      header,
      chunks: [Buffer.of(1)],
      summarize,
      close: () => undefined,
    } as unknown as OpenBackup;
  }

  function addMember(change: Partial<ScheduleOptions> & { readonly isLeader?: boolean } = {}) {
    const { log, lines } = recordingLog();
    const [noteFailure, notePruneFailure] = [vi.fn(), vi.fn()];
    const check = createSchedule({
      readState: () => ({ claim: readScheduleClaim(lookup), isLeader: change.isLeader ?? false }),
      send,
      findDueMs: (afterMs) => (Math.floor(afterMs / hourMs) + 1) * hourMs,
      nowMs: () => clock.nowMs,
      backups: { open },
      estimateBytes: () => 0,
      store,
      contract: "0xc0",
      keep: 3,
      noteFailure,
      notePruneFailure,
      log,
      signal: new AbortController().signal,
      ...change,
    });
    return { check, lines, noteFailure, notePruneFailure };
  }

  return { lookup, losses, clock, objects, uploads, store, send, addMember };
}

const refuse = (reason: string) => () => Promise.reject(new Error(reason));

test.for([
  { canRecover: true, endorsement: {}, expected: undefined },
  { canRecover: false, endorsement: {}, expected: "name a standby" },
  { canRecover: true, endorsement: undefined, expected: "a recovery cannot use" },
])(
  "the log warns only of a backup that would not survive a loss: %o",
  async ({ expected, ...fields }) => {
    const { addMember } = createCluster(new Set(), { ...fields, private: { recipients: ["own"] } });
    const { check, lines } = addMember();
    await check();
    expect(/name a standby|a recovery cannot use/.exec(JSON.stringify(lines))?.[0]).toBe(expected);
  },
);

describe("the choice of a writer", () => {
  test("one member writes each run, even if the others have not seen its claim", async () => {
    const { addMember, clock, objects, lookup, store } = createCluster();
    const upload = vi.spyOn(store, "upload");
    const behind = addMember({ readState: () => ({ claim: null, isLeader: false }) });
    const members = [addMember(), addMember(), behind];
    for (const passedMs of [0, 1_000, hourMs, claimMs]) {
      clock.nowMs += passedMs;
      await Promise.all(members.map(({ check }) => check()));
    }
    expect(upload).toHaveBeenCalledTimes(2);
    expect(readLastBackup(lookup)?.location).toBe(`s3://bucket/${[...objects][1]}`);
  });

  test("several missed runs result in one backup", async () => {
    const { addMember, clock, objects } = createCluster();
    await addMember().check();
    clock.nowMs += 9 * hourMs;
    const restarted = addMember();
    await restarted.check();
    clock.nowMs += claimMs;
    await restarted.check();
    expect(objects.size).toBe(2);
  });

  test("a member whose clock is ahead does not begin a run early", async () => {
    const { addMember, clock, objects } = createCluster();
    await addMember().check();
    clock.nowMs += 1_000;
    await addMember({ nowMs: () => clock.nowMs + hourMs }).check();
    expect(objects.size).toBe(1);
  });

  test("the leader takes over from a follower that fails, whose failure then ends", async () => {
    const { addMember, clock, objects, store } = createCluster();
    const upload = vi.fn(refuse("status 403"));
    const leader = addMember({ isLeader: true });
    const follower = addMember({ store: { ...store, upload } });
    await leader.check();
    await follower.check();
    expect(objects.size).toBe(0);
    expect(follower.noteFailure).toHaveBeenLastCalledWith("status 403");
    clock.nowMs += 10_000;
    for (const member of [follower, leader, follower]) await member.check();
    expect([objects.size, upload.mock.calls.length]).toEqual([1, 1]);
    expect(follower.noteFailure).toHaveBeenLastCalledWith(null);
  });

  test("a writer keeps its claim while it renews it, and stops once another member has it", async () => {
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    const { addMember, clock, objects, store } = createCluster();
    const upload: BackupStore["upload"] = (_key, _chunks, { signal }) =>
      new Promise((_, reject) => signal.addEventListener("abort", reject));
    const [slow, other] = [addMember({ store: { ...store, upload } }), addMember()];
    const writing = slow.check();
    for (let count = 0; count < 4; count += 1) {
      clock.nowMs += claimMs / 2;
      await vi.advanceTimersByTimeAsync(claimMs / 2);
      await other.check();
    }
    expect(objects.size).toBe(0);
    // The writer is frozen, or cut off.
    clock.nowMs += claimMs;
    await other.check();
    expect(objects.size).toBe(1);
    await vi.advanceTimersByTimeAsync(claimMs);
    await writing;
    expect(slow.noteFailure).toHaveBeenCalledWith("this member's claim on the backup has ended");
  });

  test("nothing is uploaded while the leader refuses claims, and attempts become rare", async () => {
    const { addMember, clock, objects } = createCluster();
    const send = vi.fn(refuse("a restore is in progress"));
    const { check } = addMember({ send });
    for (let seconds = 0; seconds < 3_600; seconds += 10) {
      await check();
      clock.nowMs += 10_000;
    }
    expect([objects.size, send.mock.calls.length]).toEqual([0, 7]);
  });

  test("a restore makes the next backup due at once, in a new folder", async () => {
    const [old, next] = [createBackupCluster(), createBackupCluster()];
    const claim = (attempt: string) =>
      next.commit({
        service: "@backup-schedule",
        command: JSON.stringify({ step: "claim", attempt, dueMs: 0 }),
        caller: null,
        idempotencyKey: null,
      }).result;
    expect(claim("first")).toBe("first");
    await next.backups.record({ time: 1, revision: 1, bytes: 1, location: null });
    await next.restore(await old.backUp());
    expect(next.read((_store, _moment, lookup) => readLastBackup(lookup))).toBe(null);
    expect(claim("second")).toBe("second");
  });
});

describe("pruning", () => {
  async function writeBackups(cluster: ReturnType<typeof createCluster>, count: number) {
    const member = cluster.addMember();
    for (let written = 0; written < count; written += 1) {
      cluster.clock.nowMs += hourMs;
      await member.check();
    }
    return member;
  }

  test("only the cluster's own older backups and uploads are deleted", async () => {
    const cluster = createCluster();
    const { objects, uploads } = cluster;
    await writeBackups(cluster, 3);
    const [oldest = "", ...kept] = objects;
    const folder = oldest.slice(0, oldest.indexOf("/") + 1);
    const later = formatBackupKey(folder, { time: 2_000 * hourMs, revision: 1 });
    const foreign = [`${oldest}.copy`, `${folder}0/${oldest}`, `0${oldest}`, later];
    for (const key of [oldest, ...foreign]) for (const set of [objects, uploads]) set.add(key);
    await writeBackups(cluster, 1);
    expect([...objects].slice(0, -1)).toEqual([...kept, ...foreign]);
    expect([...uploads]).toEqual(foreign);
  });

  test("a cluster that starts empty under the same contract keeps the old cluster's backups", async () => {
    const old = createCluster();
    await writeBackups(old, 3);
    const before = [...old.objects];
    await writeBackups(createCluster(old.objects), 5);
    expect([...old.objects].slice(0, -3)).toEqual(before);
  });

  test("incomplete backups are named and recorded as such, and displace no complete one", async () => {
    const cluster = createCluster();
    const { objects, lookup, losses } = cluster;
    await writeBackups(cluster, 3);
    const [complete, last] = [[...objects], readLastBackup(lookup)];
    losses.push(...Array<number>(10).fill(2));
    await writeBackups(cluster, 5);
    const incomplete = expect.stringMatching(/\.incomplete\.backup\.age$/);
    expect([...objects]).toEqual([...complete, incomplete, incomplete, incomplete]);
    expect(readLastBackup(lookup)).toEqual(last);
    expect(readIncompleteBackup(lookup)?.lacks).toEqual({ values: 2, files: 0 });
    await writeBackups(cluster, 3);
    expect([objects.size, readIncompleteBackup(lookup)]).toEqual([3, null]);
  });

  test("a complete backup never gets the name of an incomplete one", async () => {
    const cluster = createCluster();
    cluster.losses.push(1);
    await writeBackups(cluster, 2);
    expect([...cluster.objects]).toEqual([expect.stringMatching(/-r7\.backup\.age$/)]);
  });

  test("a backup that cannot be deleted is reported, and the others are deleted", async () => {
    const cluster = createCluster();
    const { objects, store } = cluster;
    await writeBackups(cluster, 1);
    const [[locked], deleteObject] = [objects, store.delete];
    store.delete = (key, signal) =>
      key === locked ? refuse("locked")() : deleteObject(key, signal);
    const { check, notePruneFailure } = await writeBackups(cluster, 6);
    await check();
    expect(objects.size).toBe(4);
    expect(notePruneFailure).toHaveBeenLastCalledWith(
      "1 of 2 old backups could not be deleted: locked",
    );
    await writeBackups(cluster, 1);
    await check();
    expect(notePruneFailure).toHaveBeenLastCalledWith(null);
  });

  test("a failed backup deletes nothing", async () => {
    const cluster = createCluster();
    await writeBackups(cluster, 3);
    cluster.clock.nowMs += hourMs;
    const store = { ...cluster.store, upload: refuse("status 500") };
    await cluster.addMember({ store, keep: 1 }).check();
    expect(cluster.objects.size).toBe(3);
  });

  test("credentials that may only write cause warnings, but no failure", async () => {
    const cluster = createCluster();
    Object.assign(cluster.store, { list: refuse("denied"), listUploads: refuse("denied") });
    const { lines, noteFailure } = await writeBackups(cluster, 1);
    expect(noteFailure.mock.calls).toEqual([[null]]);
    expect(lines.filter(({ level }) => level === "warn")).toHaveLength(2);
  });
});
