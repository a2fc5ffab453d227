/** Operators' tasks through etcd's API, and the largest values, from end to end. */
import { execFile, spawn } from "node:child_process";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { Etcd3 } from "etcd3";
import { expect, test } from "vitest";
import { leaderSeenBy } from "../../support/clients.ts";
import { useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";

const patience = { timeout: patienceMs, interval: 50 };
const execute = promisify(execFile);
const hasEtcdctl = await execute("etcdctl", ["version"]).then(
  () => true,
  () => false,
);
/** More than these tests need, except for one. */
const rateLimit = 100;
const cluster = useCluster({ nodeEnvironment: { RATE_LIMIT: String(rateLimit) } });

const urls = () => cluster.nodes.map(({ url }) => url);
const leaderUrl = () => leaderSeenBy(urls()[0] ?? "");
const base64 = (text: string) => Buffer.from(text).toString("base64");

async function post(url: string, path: string, body: object, signal?: AbortSignal) {
  const init = { method: "POST", body: JSON.stringify(body), ...(signal && { signal }) };
  const response = await fetch(`${url}/v3/${path}`, init);
  return (await response.json()) as { key?: string; count?: string; kv?: object };
}

const withEndpoints = (args: readonly string[], at = urls()) => [
  `--endpoints=${at.map((url) => new URL(url).host).join(",")}`,
  ...args,
];
const environment = { ...process.env, ETCDCTL_API: "3" };
async function etcdctl(args: readonly string[], at = urls()): Promise<string> {
  const { stdout } = await execute("etcdctl", withEndpoints(args, at), { env: environment });
  return stdout.trim();
}

test("a large value written at one follower reaches a reader and a watcher at another follower", async () => {
  const leader = await leaderUrl();
  const [one = "", other = ""] = urls().filter((url) => url !== leader);
  const [writer, reader] = [new Etcd3({ hosts: one }), new Etcd3({ hosts: other })];
  const watcher = await reader.watch().key("large").create();
  const seen: number[] = [];
  watcher.on("put", ({ value }) => seen.push(value.length));
  const value = "x".repeat(1.4 * 1_024 * 1_024);
  const key = `k${value}`;
  for (const name of ["large", "large", key])
    await writer.put(name).value(value.slice(name.length));
  expect((await reader.get("large").string())?.length).toBe(value.length - 5);
  await expect.poll(() => seen, patience).toEqual([value.length - 5, value.length - 5]);
  await reader.delete().key(key);
  expect(await writer.get(key).string()).toBeNull();
  await expect(writer.put("large").value(value + value)).rejects.toThrow("request is too large");
  expect(await leaderUrl()).toBe(leader);
  for (const client of [writer, reader]) client.close();
});

test.skipIf(!hasEtcdctl)(
  "a lock taken by etcdctl and one taken over JSON exclude each other",
  async () => {
    const [first = "", second = ""] = urls();
    const name = base64("work");
    const { key } = await post(first, "lock/lock", { name });
    const leaving = new AbortController();
    const left = post(second, "lock/lock", { name }, leaving.signal);
    const all = { key: base64("work/"), range_end: base64("work0"), count_only: true };
    const count = async () => Number((await post(first, "kv/range", all)).count ?? 0);
    await expect.poll(count, patience).toBe(2);
    leaving.abort();
    await expect(left).rejects.toThrow("abort");
    await expect.poll(count, patience).toBe(1);
    const held = etcdctl(["lock", "work", "echo", "held"]);
    await expect.poll(count, patience).toBe(2);
    await post(second, "lock/unlock", { key });
    expect(await held).toBe("held");
  },
);

test.skipIf(!hasEtcdctl)("an election by etcdctl can be observed over JSON", async () => {
  const child = spawn("etcdctl", withEndpoints(["elect", "head", "one"]), { env: environment });
  let output = "";
  child.stdout.on("data", (piece: Buffer) => {
    output += piece.toString();
  });
  const name = base64("head");
  const leader = async () => (await post(urls()[1] ?? "", "election/leader", { name })).kv;
  await expect.poll(leader, patience).toMatchObject({ value: base64("one") });
  // Once it has printed this, it resigns when it gets a signal.
  await expect.poll(() => output, patience).toContain("one");
  const next = post(urls()[2] ?? "", "election/campaign", { name, value: base64("two") });
  child.kill("SIGTERM");
  expect(await next).toMatchObject({ leader: { name } });
  expect(await leader()).toMatchObject({ value: base64("two") });
});

test.skipIf(!hasEtcdctl)(
  "etcdctl compares members' hashes, saves a snapshot, and moves the leader",
  async () => {
    const hashes = (await etcdctl(["endpoint", "hashkv"]))
      .split("\n")
      .map((line) => line.split(", "));
    expect(hashes).toHaveLength(3);
    expect(new Set(hashes.map(([, hash]) => hash)).size).toBe(1);

    const file = join(cluster.layout.dataDir, "copy.db");
    await etcdctl(["snapshot", "save", file], urls().slice(1, 2));
    expect((await stat(file)).size % 512).toBe(32);

    const before = await leaderUrl();
    const successor = urls().find((url) => url !== before) ?? "";
    const [, id = ""] = (await etcdctl(["endpoint", "status"], [successor])).split(", ");
    expect(await etcdctl(["move-leader", id])).toContain("Leadership transferred");
    await expect.poll(leaderUrl, patience).toBe(successor);
    await expect(etcdctl(["move-leader", "1234"])).rejects.toThrow("bad leader transferee");
  },
);

test.skipIf(!hasEtcdctl)(
  "a client over the rate limit on HTTP is also refused on gRPC, but keeps its watch",
  async () => {
    const [url = ""] = urls();
    let isOver = false;
    const flood = async () => {
      while (!isOver) {
        await Promise.all(Array.from({ length: rateLimit }, () => fetch(`${url}/status`)));
      }
    };
    const flooding = flood();
    const put = (value: string) =>
      etcdctl(["put", "often", value], [url]).catch(({ stderr }: { stderr: string }) => stderr);
    const watching = spawn("etcdctl", withEndpoints(["watch", "often"], [url]), {
      env: environment,
    });
    let seen = "";
    watching.stdout.on("data", (piece: Buffer) => {
      seen += piece.toString();
    });
    const refusal = `too many requests: expected at most ${rateLimit} requests per second`;
    // The first requests of each second may be accepted.
    await expect.poll(() => put("early"), patience).toContain(refusal);
    isOver = true;
    await flooding;
    await expect.poll(async () => `${await put("late")} ${seen}`, patience).toContain("late");
    expect(watching.exitCode).toBeNull();
    watching.kill();
  },
);
