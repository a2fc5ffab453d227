/** The running member is tested in the simulation, and in http/etcd/namespaceLikeEtcd.test.ts. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { resumeWatch } from "../../../../node/src/stateMachine/private/resumeWatch.ts";
import type { StateMachine } from "../../../../node/src/stateMachine/stateMachine.ts";
import { prefixInterval, singleKey, toBytes } from "../../../../node/src/store/bytes.ts";
import { dropErased, listErasures } from "../../../../node/src/store/erasures.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { declareBackup, recoverFrom } from "../../../support/declaredRecovery.ts";
import { openDiskMember } from "../../../support/diskMember.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { app, appOwner, mark, otherApp, prefix, put } from "../../../support/privateState.ts";
import { openMember, restart } from "../../storage/storeFiles/member.ts";
import { createTenants } from "../owners/tenants.ts";

/** @param name a prefix if it ends with a slash */
function beginResuming(machine: StateMachine, name: string, start: number, wantsPuts = true) {
  const interval = (name.endsWith("/") ? prefixInterval : singleKey)(toBytes(prefix + name));
  return resumeWatch(machine.store(), machine.committed(), { interval, start, wantsPuts });
}

function resumes(...args: Parameters<typeof beginResuming>): boolean {
  return finish(beginResuming(...args)) !== null;
}

function createApp(cluster = createTenants()) {
  const { ask, leader } = cluster;
  const revision = () => leader.committed().data;
  return {
    ...cluster,
    revision,
    write: (name: string, lease = "0") => ask("kv/put", put(prefix + name, "1", lease), app),
    remove: (name: string) => ask("kv/deleterange", { key: btoa(prefix + name) }, app),
    async compact() {
      for (const _ of [1, 2]) await ask("kv/put", put("public", "1"));
      await ask("kv/compaction", { revision: revision() });
    },
    /** @returns all that the leader still knows of compacted deletions */
    purge(): string {
      const { data } = leader.store();
      finish(dropErased(data, cluster.read(listErasures)));
      return JSON.stringify(data.compactedDeletions);
    },
  };
}

test("a watch resumes while its app changes other keys, and a neighbour makes the store compact", async () => {
  const { leader, follower, ask, write, remove, revision } = createApp();
  await write("config/a");
  const theirs = `dstack-cluster/.private/apps/${"b".repeat(40)}/config/a`;
  for (let count = 0; leader.committed().compacted < 20; count += 1) {
    await write(`jobs/${count}`);
    await remove(`jobs/${count}`);
    await ask("kv/put", put(theirs, "x".repeat(10_000)), otherApp);
    await ask("kv/deleterange", { key: btoa(theirs) }, otherApp);
  }
  for (const machine of [leader, follower]) {
    for (const name of ["config/", "config/a", "absent"])
      expect(finish(beginResuming(machine, name, 3))).toEqual({ puts: [], upTo: revision() });
    expect(finish(beginResuming(machine, "config/", 2))?.puts).toMatchObject([{ modRevision: 2 }]);
    expect(resumes(machine, "jobs/", 3)).toBe(false);
  }
});

test.each(["freed", "not freed yet"])(
  "a watch ends if it has missed a change that is %s",
  async (state) => {
    const { leader, ask, write, remove, compact, pass, revision } = createApp();
    if (state !== "freed") leader.holdHistory();
    await ask("lease/grant", { ID: "7", TTL: "2" }, app);
    await write("expired", "7");
    for (const name of ["deleted", "recreated", "overwritten"]) await write(name);
    const start = revision() + 1;
    for (const name of ["deleted", "recreated"]) await remove(name);
    for (const name of ["recreated", "overwritten"]) await write(name);
    await pass(5);
    await compact();
    const names = ["expired", "deleted", "recreated", "overwritten"];
    expect(names.filter((name) => resumes(leader, name, start))).toEqual([]);
    expect(names.filter((name) => resumes(leader, name, start, false))).toEqual(["overwritten"]);
  },
);

test("a watch ends if a deletion is compacted while its keys are searched", async () => {
  const { leader, write, remove, compact, revision } = createApp(
    createTenants({ quotaBytes: 1e8 }),
  );
  for (let count = 1_000; count <= 2_000; count += 1) await write(`many/${count}`);
  const start = revision() + 1;
  await compact();
  await remove("many/2000");
  const steps = beginResuming(leader, "many/", start);
  expect(steps.next().done).toBe(false);
  await compact();
  expect(finish(steps)).toBeNull();
});

test("an erasure removes a compacted deletion's name, and ends the watches from before it", async () => {
  const { leader, ask, write, remove, compact, purge } = createApp();
  for (const name of ["idle", mark]) await write(name);
  await remove(mark);
  await compact();
  expect(purge()).toContain(mark);
  await ask("kv/compaction", { revision: 4 }, app);
  expect(resumes(leader, "idle", 3)).toBe(false);
  expect(purge()).not.toContain(mark);
  expect([4, 5].map((start) => resumes(leader, mark, start))).toEqual([false, true]);
});

test("a drop removes the names of compacted deletions, even if the app has no keys left", async () => {
  const { leader, ask, write, remove, compact, purge, permits, drop } = createApp();
  await ask("lease/grant", { ID: "7", TTL: "900" }, app);
  await write(mark);
  await remove(mark);
  await compact();
  permits.push(`drop:all:${appOwner}:1`);
  await drop(appOwner, "all");
  expect(purge()).not.toContain(mark);
  expect(resumes(leader, mark, 3)).toBe(false);
});

test.each(["restore", "recovery"])(
  "a %s ends earlier watches, although their keys look unchanged",
  async (kind) => {
    const old = createApp();
    for (const _ of [1, 2, 3]) await old.write("config");
    const file = await old.backUp();
    await old.write("config");
    const declared = kind === "recovery" ? await declareBackup(file) : null;
    const cluster = createApp(createTenants({ recovery: () => declared }));
    await (declared === null ? cluster.restore(file) : recoverFrom(cluster, file));
    const starts = [old.revision() + 1, cluster.revision()];
    await cluster.compact();
    expect(starts.map((start) => resumes(cluster.leader, "config", start))).toEqual([false, true]);
  },
);

test("a snapshot has the compacted deletions, also those that are not freed yet", async () => {
  const { log, write, remove, compact } = createApp();
  await write("jobs/0");
  await write("jobs/1");
  await remove("jobs/1");
  await compact();
  const member = await openMember();
  member.machine.holdHistory();
  for (const entry of log) member.machine.apply(entry);
  const { machine } = await restart(member);
  expect(["config/", "jobs/"].map((name) => resumes(machine, name, 4))).toEqual([true, false]);
});

// The code of 0.5.0 put `lock` at revision 2 and `jobs/1` at 3, deleted `jobs/1` at 4, and compacted to 6.
test("after a compaction by 0.5.0, only a watch of one lasting key resumes", async () => {
  const directory = temporaryFolder();
  cpSync(join(import.meta.dirname, "../../released/d88a4d09-compacted"), directory, {
    recursive: true,
  });
  const { machine } = await openDiskMember(directory);
  expect(machine.committed().compacted).toBe(6);
  expect(["lock", "jobs/", "jobs/1"].filter((name) => resumes(machine, name, 4))).toEqual(["lock"]);
});
