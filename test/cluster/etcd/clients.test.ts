/** Clients made only for etcd: the npm package etcd3, and etcdctl where it is installed. */
import { execFile, spawn } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { Etcd3 } from "etcd3";
import { afterAll, expect, test } from "vitest";
import { leaderPosition, useCluster } from "../../support/cluster.ts";
import { useFastClock } from "../../support/fastClock.ts";
import { patienceMs } from "../../support/patience.ts";

const patience = { timeout: patienceMs, interval: 50 };
const clock = useFastClock();
const cluster = useCluster();
const clients: Etcd3[] = [];

const urls = () => cluster.nodes.map(({ url }) => url);
const client = (position: number): Etcd3 => {
  const made = new Etcd3({ hosts: urls()[position] ?? "" });
  clients.push(made);
  return made;
};

afterAll(() => {
  for (const each of clients) each.close();
});

test("a write to one member is readable at every member", async () => {
  const [first, second, third] = [client(0), client(1), client(2)];
  await first.put("config/a").value("1");
  await second.put("config/b").value("ü\0");
  expect(await third.getAll().prefix("config/").strings()).toEqual({
    "config/a": "1",
    "config/b": "ü\0",
  });
  await third.delete().prefix("config/");
  expect(await first.get("config/a").string()).toBeNull();
});

test("exactly one of two competing transactions succeeds", async () => {
  const take = (position: number) =>
    client(position)
      .if("owner", "Create", "==", 0)
      .then(client(position).put("owner").value(String(position)))
      .commit();
  const taken = await Promise.all([0, 1, 2].map(take));
  expect(taken.filter(({ succeeded }) => succeeded)).toHaveLength(1);
});

test("a lock has one holder at a time, and an election picks the next candidate when its leader stops", async () => {
  const holders: number[] = [];
  let holding = 0;
  const work = async (position: number) => {
    await client(position)
      .lock("work")
      .ttl(10)
      .do(async () => {
        holding += 1;
        expect(holding).toBe(1);
        await new Promise((resolve) => setImmediate(resolve));
        holders.push(position);
        holding -= 1;
      });
  };
  // In sequence: the client reports an error if the lock is held.
  for (const position of [0, 1, 2]) await work(position);
  expect(holders).toEqual([0, 1, 2]);

  const [one, other] = [client(0).election("head", 5), client(1).election("head", 5)];
  const campaign = one.campaign("one");
  await new Promise((resolve) => campaign.once("elected", resolve));
  const next = other.campaign("other");
  expect(await other.leader()).toBe("one");
  // The next one may learn of its election before the resignation is answered.
  const followed = new Promise((resolve) => next.once("elected", resolve));
  await campaign.resign();
  await followed;
  expect(await one.leader()).toBe("other");
  await next.resign();
});

test("keys expire with their lease, while a live client keeps its lease", async () => {
  // Long enough for a busy machine. The kept lease is the older one, so without renewals it would end first.
  const ttlSeconds = 15;
  const kept = client(1).lease(ttlSeconds);
  await kept.put("session/kept").value("x");
  const short = client(0).lease(ttlSeconds, { autoKeepAlive: false });
  await short.put("session/short").value("x");
  await expect.poll(() => client(2).get("session/short").string(), patience).toBeNull();
  expect(await client(2).get("session/kept").string()).toBe("x");
  await kept.revoke();
  expect(await client(2).get("session/kept").string()).toBeNull();
});

test("a watch sees each change once, in order, also after its member and the leader were killed", async () => {
  const writer = client(0);
  const watcher = await client(1).watch().prefix("count/").create();
  const seen: number[] = [];
  watcher.on("put", ({ value }) => seen.push(Number(value.toString())));
  let written = 0;
  const write = async () => {
    written += 1;
    await expect
      .poll(
        () =>
          writer
            .put("count/n")
            .value(written)
            .then(
              () => true,
              () => false,
            ),
        patience,
      )
      .toBe(true);
  };
  for (let at = 0; at < 50; at += 1) await write();
  const leading = await leaderPosition(cluster);
  // The writer's own member keeps running: it has to find the next leader by itself.
  for (const position of new Set([1, leading === 0 ? 2 : leading])) {
    await cluster.kill(position, "SIGKILL");
    for (let at = 0; at < 20; at += 1) await write();
    await cluster.restart(position);
    await cluster.waitUntilServing(60_000, [position]);
  }
  // A write whose response was lost may happen twice. Then its number appears twice, but never out of order.
  await expect.poll(() => seen.at(-1), patience).toBe(written);
  expect(seen).toEqual([...seen].sort((a, b) => a - b));
  expect(new Set(seen).size).toBe(written);
});

/** @returns null unless the member answers with success */
async function post<Result>(position: number, path: string, body: object): Promise<Result | null> {
  const request = { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(`${urls()[position]}/v3/${path}`, request).catch(() => null);
  return response?.ok ? ((await response.json()) as Result) : null;
}

test("a restarted leader serves no stale state, and a long lease keeps its remaining time", async () => {
  type Headed = { readonly header: { readonly revision: string } };
  const leader = await leaderPosition(cluster);
  const lease = { ID: 3_600, TTL: 3_600 };
  const remaining = async () =>
    Number((await post<{ TTL: string }>(leader, "lease/timetolive", lease))?.TTL);
  await post(leader, "lease/grant", lease);
  const success = Array.from({ length: 128 }, (_, at) => ({
    request_put: { key: btoa(`restart/${at}`) },
  }));
  for (let count = 0; count < 300; count += 1) await post(leader, "kv/txn", { success });
  // By then the leader has written a checkpoint of the time.
  await expect.poll(remaining, patience).toBeLessThan(lease.TTL - 7);
  const read = { key: btoa("restart/0"), serializable: true };
  const before = (await post<Headed>(leader, "kv/range", read)) ?? expect.fail("expected a read");

  await cluster.kill(leader, "SIGKILL");
  await cluster.restart(leader);
  const revisions: number[] = [];
  const readRevision = async () => {
    const result = await post<Headed>(leader, "kv/range", read);
    return result === null ? 0 : revisions.push(Number(result.header.revision));
  };
  await expect.poll(readRevision, { ...patience, interval: 5 }).toBe(1);
  expect(revisions[0]).toBeGreaterThanOrEqual(Number(before.header.revision));
  await cluster.waitUntilServing(patienceMs);
  expect(await remaining()).toBeLessThan(lease.TTL - 2);
  await post(leader, "lease/revoke", lease);
});

test("a lease does not expire while the members are paused", async () => {
  const lease = { ID: 15, TTL: 15 };
  const signalAll = (signal: "SIGSTOP" | "SIGCONT") =>
    Promise.all(cluster.nodes.map((_, position) => cluster.kill(position, signal)));
  await post(await leaderPosition(cluster), "lease/grant", lease);
  await signalAll("SIGSTOP");
  await clock.skip(cluster, lease.TTL * 1_000);
  // The members' short timers are overdue too when they wake.
  await delay(1_000);
  await signalAll("SIGCONT");
  const readTtl = async () => (await post<{ TTL?: string }>(0, "lease/timetolive", lease))?.TTL;
  await expect.poll(async () => Number(await readTtl()), patience).toBeGreaterThan(0);
  await post(0, "lease/revoke", lease);
});

const execute = promisify(execFile);
const hasEtcdctl = await execute("etcdctl", ["version"]).then(
  () => true,
  () => false,
);

test.skipIf(!hasEtcdctl)("etcdctl's main commands work", async () => {
  const run = async (args: readonly string[], input = "") => {
    const endpoints = `--endpoints=${urls()
      .map((url) => new URL(url).host)
      .join(",")}`;
    const child = spawn("etcdctl", [endpoints, ...args], {
      env: { ...process.env, ETCDCTL_API: "3" },
    });
    child.stdin.end(input);
    let output = "";
    for await (const piece of child.stdout) output += String(piece);
    return output.trim();
  };
  expect(await run(["put", "ctl/a", "1"])).toBe("OK");
  expect(await run(["get", "--prefix", "ctl/"])).toBe("ctl/a\n1");
  const guarded = 'value("ctl/a") = "1"\n\nput ctl/b yes\n\nput ctl/b no\n\n';
  expect(await run(["txn"], guarded)).toBe("SUCCESS\n\nOK");
  expect(await run(["lock", "ctl-lock", "echo", "held"])).toBe("held");
  expect(await run(["member", "list"])).toMatch(/^(?:[0-9a-f]+, started, .*\n?){3}$/);
  const lease = /lease (\w+) granted/.exec(await run(["lease", "grant", "60"]))?.[1] ?? "";
  expect(await run(["put", "--lease", lease, "ctl/leased", "x"])).toBe("OK");
  expect(await run(["lease", "timetolive", "--keys", lease])).toContain(
    "attached keys([ctl/leased])",
  );
  expect(await run(["lease", "revoke", lease])).toContain("revoked");
  expect(await run(["del", "--prefix", "ctl/"])).toBe("2");
});
