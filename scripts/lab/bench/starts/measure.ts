/** Measures how long a person waits for the README's commands. Each runs as a process of its own. */
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { nodeUrl } from "../../../clusterAccess/addresses.ts";
import { createLayout } from "../../../clusterAccess/layout.ts";
import { findBasePort } from "../../../clusterAccess/ports.ts";
import { anyKey } from "../../../clusterAccess/tls.ts";
import { createTransport } from "../../../clusterAccess/transport.ts";
import { StartError } from "../../../lib/failure.ts";
import { projectRoot } from "../../../lib/projectRoot.ts";
import { printError } from "../../../lib/terminal.ts";
import { findEtcdOnPath } from "../etcd.ts";
import { signIn } from "../production/logins.ts";

export type StartTimes = { readonly what: string; readonly milliseconds: readonly number[] };

type Options = { readonly dataDir: string; readonly signal: AbortSignal };

const nodeCount = 3;
const appPut = ["app", "shop", "--namespace", "--", "etcdctl", "put", "secret", "42"];
const cloneLauncher = join(projectRoot, "scripts/dstack-cluster.js");
const launcher = existsSync(cloneLauncher)
  ? cloneLauncher
  : join(projectRoot, "../scripts/dstack-cluster.js");

export async function measureStarts(rounds: number, options: Options): Promise<StartTimes[]> {
  const { PATH: path } = process.env;
  if (findEtcdOnPath(path, "etcdctl") === null) {
    throw new StartError(
      "--starts needs the program etcdctl; on Debian: apt-get install --no-install-recommends etcd-client",
    );
  }
  const times = new Map<string, number[]>();
  for (let round = 1; round <= rounds; round += 1) {
    printError(`round ${round} of ${rounds}`);
    await runRound(options, async (what, action) => {
      const startMs = performance.now();
      await action();
      times.set(what, [...(times.get(what) ?? []), performance.now() - startMs]);
    });
  }
  return Array.from(times, ([what, milliseconds]) => ({ what, milliseconds }));
}

async function runRound(
  { dataDir, signal }: Options,
  measure: (what: string, action: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  const env = { ...process.env, DSTACK_CLUSTER_DATA_DIR: dataDir };
  const execute = promisify(execFile);
  const run = (...args: string[]) =>
    execute(process.execPath, [launcher, ...args], { env, signal });
  const basePort = await findBasePort(nodeCount);
  const start = ["start", "--detach", "--base-port", String(basePort)];

  /** It also runs after an interruption. */
  async function removeCluster(): Promise<void> {
    await execute(process.execPath, [launcher, "stop"], { env });
    await rm(dataDir, { recursive: true, force: true });
  }

  try {
    await measure("start, until the first write", async () => {
      await run(...start);
      await post(`${nodeUrl({ basePort, tls: false }, 1)}/increment`, {});
    });
    await removeCluster();
    await measure("start --production, until the first write", async () => {
      await run(...start, "--production");
      await writeAsRoot(nodeUrl({ basePort, tls: true }, 1), dataDir);
    });
    await measure("status", () => run("status"));
    await measure("app with etcdctl put, the first time", () => run(...appPut));
    await measure("app with etcdctl put, again", () => run(...appPut));
    await measure("fault restart of a follower", () => run("fault", "restart", "follower"));
  } finally {
    await removeCluster();
  }
}

async function writeAsRoot(url: string, dataDir: string): Promise<void> {
  const password = readFileSync(createLayout(dataDir).rootPassword, "utf8").trim();
  const token = await signIn(url, { name: "root", password });
  await post(`${url}/increment`, {}, { authorization: token });
}

async function post(url: string, body: object, headers = {}): Promise<string> {
  const request = { method: "POST", headers, body: JSON.stringify(body) };
  const response = await createTransport({ pin: anyKey }).fetch(url, request);
  const text = await response.text();
  if (!response.ok) throw new Error(`${url} responded with status ${response.status}: ${text}`);
  return text;
}
