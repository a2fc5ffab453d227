/**
 * Upgrades a cluster of 0.4.0 with TLS and a root password, one member after the other, while an app writes. The app has
 * three sidecars: that of 0.4.0, and today's with and without `--namespace`.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { hashPassword } from "../../node/src/http/etcd/passwords.ts";
import type { NodeStatus } from "../../node/src/runtime/nodeApi.ts";
import manifest from "../../package.json" with { type: "json" };
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { anyKey } from "../../scripts/clusterAccess/tls.ts";
import { createTransport } from "../../scripts/clusterAccess/transport.ts";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import { attemptMs } from "../support/clients.ts";
import { program } from "../support/commandLine.ts";
import { temporaryFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";
import { type Build, buildRelease, currentBuild, withBuild } from "../support/releasedBuilds.ts";
import { hasCommit } from "../support/releasedSources.ts";
import { callEtcd } from "./standstills/support.ts";

const release = { commit: "0082f1d0", version: "0.4.0" };
const password = "root's password";
const patience = { timeout: 3 * patienceMs, interval: 250 };
/** The test has started the members itself, so it does not verify their keys. */
const members = createTransport({ pin: anyKey });

type Range = { readonly kvs?: readonly { readonly key: string; readonly value?: string }[] };

test("an app keeps its keys while members of 0.4.0 are upgraded, and gets a namespace from the first new one", async (context) => {
  context.skip(
    !hasCommit(release.commit),
    "needs the release's commit, which a clone with all history has",
  );
  const folder = temporaryFolder();
  const released = await buildRelease(release.commit);
  const builds: Build[] = [released, released, released];
  const cluster = await released.startCluster({
    dataDir: join(folder, "cluster"),
    nodeCount: 3,
    basePort: await findBasePort(3),
    tls: true,
    nodeEnvironment: { ROOT_PASSWORD: await hashPassword(password), CHECKPOINT_MS: "1000" },
    adaptNode: (number, command) => withBuild(command, builds[number - 1]),
  });
  onTestFinished(() => cluster.stop());
  const [oldSidecar, newSidecar, namespace] = await Promise.all([
    startSidecar(cluster, join(released.root, "scripts/main.js")),
    startSidecar(cluster, program),
    startSidecar(cluster, program, "--namespace"),
  ]);
  const prefix = `dstack-cluster/.private/apps/${oldSidecar.appId}/`;
  const nearMiss = `/${prefix}token`;
  await grantKeysWithSlash(cluster);
  const load = startPuts(oldSidecar.url, `${prefix}load/`);

  async function upgrade(position: number): Promise<void> {
    builds[position] = currentBuild;
    await cluster.kill(position, "SIGTERM");
    await cluster.restart(position);
    await cluster.waitUntilServing(patience.timeout);
    await expect
      .poll(async () => (await fetchStatuses(cluster)).map(({ node }) => node.version), patience)
      .toEqual(
        builds.map((build) => (build === currentBuild ? manifest.version : release.version)),
      );
    await load.waitForProgress();
  }

  // All members are old.
  await load.waitForProgress();
  await putUntilStored(oldSidecar.url, nearMiss, "exposed");
  await putUntilStored(newSidecar.url, `${prefix}app/explicit`, "with old members");
  await expect(put(namespace.url, "app/early", "secret")).rejects.toThrow();
  await expect
    .poll(async () => {
      await put(namespace.url, "app/early", "secret").catch(() => null);
      return namespace.readErrors();
    }, patience)
    .toContain("its release has no namespaces: upgrade it to use --namespace");
  expect(await readAsRoot(cluster)).toEqual({ [nearMiss]: "exposed" });
  await expectKeys(oldSidecar.url, `${prefix}app/`, { explicit: "with old members" });

  // One member is new.
  const first = ((await findLeader(cluster)).position + 1) % 3;
  await upgrade(first);
  await whileAnotherLeads(cluster, first, () => put(namespace.url, "app/short", "old leader"));
  const appKeys = { explicit: "with old members", short: "old leader" };
  await expectKeys(namespace.url, "app/", appKeys);
  await expectKeys(oldSidecar.url, `${prefix}app/`, appKeys);

  // All members are new.
  await upgrade((first + 1) % 3);
  await upgrade((first + 2) % 3);
  const acknowledged = await load.stop();
  for (const [url, start] of [
    [oldSidecar.url, prefix],
    [newSidecar.url, prefix],
    [namespace.url, ""],
  ] as const) {
    await expectKeys(url, `${start}load/`, acknowledged);
    await expectKeys(url, `${start}app/`, appKeys);
  }

  await expect
    .poll(() => put(oldSidecar.url, nearMiss, "again").catch(String), patience)
    .toContain("the key only resembles a private one");
  await expectKeys(oldSidecar.url, `/${prefix}`, { token: "exposed" });
  const remove = () => callEtcd(oldSidecar.url, "kv/deleterange", { key: btoa(nearMiss) });
  await vi.waitFor(remove, patience);
  expect(await readAsRoot(cluster)).toEqual({});
}, 900_000);

/** Runs `app` with the command line at `main`. All sidecars belong to one app. */
async function startSidecar({ layout }: Cluster, main: string, ...options: readonly string[]) {
  const args = ["app", "vault", "--data-dir", layout.dataDir, "--json", ...options];
  args.push("--role", "private", "--role", "slash");
  const sidecar = spawn(process.execPath, [main, ...args]);
  let errors = "";
  sidecar.stderr.on("data", (text) => {
    errors += text;
  });
  const closed = once(sidecar, "close");
  onTestFinished(async () => {
    sidecar.kill();
    await closed;
  });
  const [output] = await Promise.race([once(sidecar.stdout, "data"), closed]);
  expect(sidecar.exitCode, errors).toBeNull();
  const { url, appId } = JSON.parse(String(output)) as Record<"url" | "appId", string>;
  return { url, appId, readErrors: () => errors };
}

function put(url: string, key: string, value: string): Promise<unknown> {
  return callEtcd(url, "kv/put", { key: btoa(key), value: btoa(value) });
}

async function putUntilStored(url: string, key: string, value: string): Promise<void> {
  await vi.waitFor(() => put(url, key, value), patience);
}

/** Puts one key after another. A put that fails is repeated, and `stop` waits for it. */
function startPuts(url: string, prefix: string) {
  const acknowledged: Record<string, string> = {};
  let count = 0;
  let isStopping = false;
  async function write(): Promise<void> {
    for (; !isStopping; count += 1) {
      await putUntilStored(url, `${prefix}${count}`, `value ${count}`);
      acknowledged[count] = `value ${count}`;
      await delay(50);
    }
  }
  const writing = write();
  async function stop(): Promise<Readonly<Record<string, string>>> {
    isStopping = true;
    await writing;
    return acknowledged;
  }
  onTestFinished(async () => void (await stop()));
  return {
    waitForProgress: () => expect.poll(() => count, patience).toBeGreaterThan(count + 20),
    stop,
  };
}

/**
 * Only a read that fails is repeated, so a wrong result fails the test.
 * @param prefix ends with a slash
 * @param expected the values, by their keys without the prefix
 */
async function expectKeys(url: string, prefix: string, expected: object): Promise<void> {
  const range = { key: btoa(prefix), range_end: btoa(`${prefix.slice(0, -1)}0`) };
  const found = await vi.waitFor(() => callEtcd<Range>(url, "kv/range", range), patience);
  expect(decodeRange(found, prefix)).toEqual(expected);
}

function decodeRange({ kvs = [] }: Range, prefix = ""): Readonly<Record<string, string>> {
  return Object.fromEntries(
    kvs.map(({ key, value = "" }) => [atob(key).slice(prefix.length), atob(value)]),
  );
}

/** All ordinary keys. */
async function readAsRoot(cluster: Cluster): Promise<Readonly<Record<string, string>>> {
  const everything = { key: btoa("\0"), range_end: btoa("\0") };
  const read = () => callAsRoot<Range>(cluster, 0, "kv/range", everything);
  return decodeRange(await vi.waitFor(read, patience));
}

/** Without this permission, 0.4.0 would refuse the near miss too. */
async function grantKeysWithSlash(cluster: Cluster): Promise<void> {
  const perm = { permType: "READWRITE", key: btoa("/"), range_end: btoa("0") };
  await vi.waitFor(async () => {
    const { roles = [] } = await callAsRoot<{ roles?: string[] }>(cluster, 0, "auth/role/list", {});
    if (!roles.includes("slash")) await callAsRoot(cluster, 0, "auth/role/add", { name: "slash" });
    await callAsRoot(cluster, 0, "auth/role/grant", { name: "slash", perm });
  }, patience);
}

/** @throws Error unless the call succeeds */
async function callAsRoot<Result>(
  { nodes }: Cluster,
  position: number,
  path: string,
  body: object,
): Promise<Result> {
  async function call<Body>(method: string, request: object, authorization = ""): Promise<Body> {
    const response = await members.fetch(`${nodes[position]?.url}/v3/${method}`, {
      method: "POST",
      headers: { authorization },
      body: JSON.stringify(request),
      signal: AbortSignal.timeout(attemptMs),
    });
    if (!response.ok) throw new Error(`${method}: ${response.status} ${await response.text()}`);
    return (await response.json()) as Body;
  }
  const { token } = await call<{ token: string }>("auth/authenticate", { name: "root", password });
  return call(path, body, token);
}

function fetchStatuses({ nodes }: Cluster): Promise<readonly NodeStatus[]> {
  return Promise.all(
    nodes.map(async ({ url }) => {
      const signal = AbortSignal.timeout(attemptMs);
      return (await (await members.fetch(`${url}/status`, { signal })).json()) as NodeStatus;
    }),
  );
}

function findLeader(cluster: Cluster): Promise<Record<"position" | "term", number>> {
  return vi.waitFor(async () => {
    const statuses = await fetchStatuses(cluster);
    const term = Math.max(...statuses.map((status) => status.term ?? 0));
    const position = statuses.findIndex((one) => one.role === "leader" && one.term === term);
    expect(position).not.toBe(-1);
    return { position, term };
  }, patience);
}

/** Repeats the action until it has succeeded within one term of a leader other than this member. */
async function whileAnotherLeads(
  cluster: Cluster,
  position: number,
  action: () => Promise<unknown>,
): Promise<void> {
  type Status = { readonly header: { readonly member_id: string } };
  await vi.waitFor(async () => {
    if ((await findLeader(cluster)).position === position) {
      const other = await callAsRoot<Status>(cluster, (position + 1) % 3, "maintenance/status", {});
      const target = { targetID: other.header.member_id };
      await callAsRoot(cluster, position, "maintenance/transfer-leadership", target);
    }
    const leader = await findLeader(cluster);
    expect(leader.position).not.toBe(position);
    await action();
    expect(await findLeader(cluster)).toEqual(leader);
  }, patience);
}
