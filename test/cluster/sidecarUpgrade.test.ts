/**
 * Upgrades a cluster of the last release with TLS and a root password, one member after the other, while an app writes its
 * private keys. Apps pin their sidecar's image, so the app has a sidecar of each release, and uses both all the time.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { hashPassword } from "../../node/src/http/etcd/passwords.ts";
import type { NodeStatus } from "../../node/src/runtime/api/status.ts";
import manifest from "../../package.json" with { type: "json" };
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { anyKey } from "../../scripts/clusterAccess/tls.ts";
import { createTransport } from "../../scripts/clusterAccess/transport.ts";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import { attemptMs } from "../support/clients.ts";
import { program } from "../support/commandLine.ts";
import { temporaryFolder } from "../support/folders.ts";
import {
  type Build,
  buildLastRelease,
  currentBuild,
  hasLastRelease,
  lastRelease,
  withBuild,
} from "../support/lastRelease.ts";
import { patienceMs } from "../support/patience.ts";
import { callEtcd } from "./standstills/support.ts";

const password = "root's password";
const patience = { timeout: 3 * patienceMs, interval: 250 };
/** The test has started the members itself, so it does not verify their keys. */
const members = createTransport({ pin: anyKey });

type Range = { readonly kvs?: readonly { readonly key: string; readonly value?: string }[] };

test("sidecars of both releases keep an app's keys while the members are upgraded", async (context) => {
  context.skip(!hasLastRelease, "needs the release's commit, which a clone with all history has");
  const released = await buildLastRelease();
  const builds: Build[] = [released, released, released];
  const cluster = await released.startCluster({
    dataDir: join(temporaryFolder(), "cluster"),
    nodeCount: 3,
    basePort: await findBasePort(3),
    tls: true,
    nodeEnvironment: { ROOT_PASSWORD: await hashPassword(password), CHECKPOINT_MS: "1000" },
    adaptNode: (number, command) => withBuild(command, builds[number - 1]),
  });
  onTestFinished(() => cluster.stop());
  const [oldUrl, newUrl] = await Promise.all([
    startSidecar(cluster, released.program),
    startSidecar(cluster, program),
  ]);
  const loads = [startPuts(oldUrl, "old/"), startPuts(newUrl, "new/")] as const;
  const waitForProgress = () => Promise.all(loads.map((load) => load.waitForProgress()));

  await waitForProgress();
  for (const position of builds.keys()) {
    builds[position] = currentBuild;
    await cluster.kill(position, "SIGTERM");
    await cluster.restart(position);
    await cluster.waitUntilServing(patience.timeout);
    await expect
      .poll(async () => (await fetchStatuses(cluster)).map(({ node }) => node.version), patience)
      .toEqual(builds.map((build) => (build === currentBuild ? manifest : lastRelease).version));
    await waitForProgress();
  }

  const [oldPuts, newPuts] = await Promise.all([loads[0].stop(), loads[1].stop()]);
  // A new process of the old sidecar has to verify the new members, and sign in at them.
  for (const url of [oldUrl, newUrl, await startSidecar(cluster, released.program)]) {
    await expectKeys(url, "old/", oldPuts);
    await expectKeys(url, "new/", newPuts);
  }
  expect(await readAsRoot(cluster)).toEqual({});
}, 900_000);

/** Runs `app` with the command line at `main`. All sidecars belong to one app. @returns its URL */
async function startSidecar({ layout }: Cluster, main: string): Promise<string> {
  const args = ["app", "vault", "--data-dir", layout.dataDir, "--json"];
  args.push("--role", "private", "--namespace");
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
  return (JSON.parse(String(output)) as { readonly url: string }).url;
}

/** Puts one key after another. A put that fails is repeated, and `stop` waits for it. */
function startPuts(url: string, prefix: string) {
  const acknowledged: Record<string, string> = {};
  let count = 0;
  let isStopping = false;
  async function write(): Promise<void> {
    for (; !isStopping; count += 1) {
      const put = { key: btoa(`${prefix}${count}`), value: btoa(`value ${count}`) };
      await vi.waitFor(() => callEtcd(url, "kv/put", put), patience);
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
  const read = () => callAsRoot<Range>(cluster, "kv/range", everything);
  return decodeRange(await vi.waitFor(read, patience));
}

/** @throws Error unless the call succeeds */
async function callAsRoot<Result>({ nodes }: Cluster, path: string, body: object): Promise<Result> {
  async function call<Body>(method: string, request: object, authorization = ""): Promise<Body> {
    const response = await members.fetch(`${nodes[0]?.url}/v3/${method}`, {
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
