/** Runs etcd's own load generator, `benchmark`, against both systems: without TLS and logins, and then with both. */

import { execFile } from "node:child_process";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { anyKey } from "../../../clusterAccess/tls.ts";
import { printError } from "../../../lib/terminal.ts";
import { callOnce } from "../../../store/etcd.ts";
import { startDstackCluster } from "../dstackCluster.ts";
import { startEtcd } from "../etcd.ts";
import { awaitLeader, waitUntilQuiet } from "../scale/members.ts";
import type { BenchSystem } from "../subject.ts";
import { allKeys, benchUser, signIn } from "./logins.ts";
import { type Pair, startSystems } from "./systems.ts";

export type ToolOptions = {
  /** The paths of the programs `benchmark` and `etcd`. */
  readonly program: string;
  readonly etcd: string;
  readonly rounds: number;
  readonly dataDir: string;
  readonly signal: AbortSignal;
};

/** Calls a second, in each round. */
export type ToolRow = Pair<readonly number[]> & {
  readonly label: string;
  readonly isSecured: boolean;
};

type ToolLoad = { readonly args: readonly string[]; readonly isLeaderOnly?: boolean };

const put = ["put", "--key-size=8", "--sequential-keys", "--val-size=256"];
const readKey = "read-key";
const range = ["range", readKey];
const one = ["--conns=1", "--clients=1", "--total=3000"];
const many = ["--conns=100", "--clients=1000", "--total=40000"];
const warmUp = { args: [...put, "--conns=10", "--clients=200", "--total=100000"] };
const loads: Readonly<Record<string, ToolLoad>> = {
  "puts at the leader, 1 client": { args: [...put, ...one], isLeaderOnly: true },
  "puts at the leader, 1,000 clients": { args: [...put, ...many], isLeaderOnly: true },
  "puts at all members, 1,000 clients": { args: [...put, ...many] },
  "linearizable reads, 1 client": { args: [...range, ...one] },
  "linearizable reads, 1,000 clients": { args: [...range, ...many] },
  "serializable reads, 1,000 clients": { args: [...range, ...many, "--consistency=s"] },
};

export async function measureWithEtcdTool(options: ToolOptions): Promise<readonly ToolRow[]> {
  const rows: ToolRow[] = [];
  for (const isSecured of [false, true]) {
    const dataDir = join(options.dataDir, isSecured ? "secured" : "plain");
    const started: BenchSystem[] = [];
    try {
      await mkdir(dataDir, { recursive: true });
      const shape = { ...options, dataDir, withRelay: false, ranges: [allKeys] };
      const systems = await (isSecured ? startSystems : startPlainSystems)(shape, started);
      // The tool uses TLS only if it is given a certificate authority, although it then checks nothing.
      const tls = [`--cacert=${join(dataDir, "etcd.crt")}`, "--insecure-skip-tls-verify"];
      const flags = isSecured ? [...tls, `--user=${benchUser.name}:${benchUser.password}`] : [];
      const run = (system: BenchSystem, load: ToolLoad) => runTool(options, system, load, flags);
      for (const system of [systems.ours, systems.etcd]) {
        await putKey(system, isSecured);
        await run(system, warmUp);
      }
      for (const [label, load] of Object.entries(loads)) {
        await run(systems.ours, load);
        const rates: Pair<number[]> = { ours: [], etcd: [] };
        const order: (keyof typeof rates)[] = ["ours", "etcd"];
        for (let round = 1; round <= options.rounds; round += 1) {
          for (const key of order) rates[key].push(await run(systems[key], load));
          printError(`${label}: ${rates.ours.at(-1)}/s, and ${rates.etcd.at(-1)}/s in etcd`);
          order.reverse();
        }
        rows.push({ label, isSecured, ...rates });
      }
    } finally {
      await Promise.all(started.map((system) => system.stop()));
    }
  }
  return rows;
}

async function startPlainSystems(
  { etcd: program, dataDir }: ToolOptions,
  started: BenchSystem[],
): Promise<Pair<BenchSystem>> {
  const ours = await startDstackCluster(join(dataDir, "ours"), { withProxy: false, tls: false });
  started.push(ours);
  const etcd = await startEtcd(program, join(dataDir, "etcd"), { withProxy: false });
  started.push(etcd);
  return { ours, etcd };
}

/** Writes the key that the reads ask for. */
async function putKey({ urls: [url = ""] }: BenchSystem, isSecured: boolean): Promise<void> {
  const token = isSecured ? await signIn(url, benchUser) : "";
  const body = { key: btoa(readKey), value: btoa("v".repeat(256)) };
  await callOnce({ url, token, pin: anyKey, timeoutMs: 60_000 }, "kv/put", body);
}

/** @returns the calls a second. Rejects if a call failed, because the tool's rate leaves those out. */
async function runTool(
  { program, signal }: ToolOptions,
  system: BenchSystem,
  { args, isLeaderOnly }: ToolLoad,
  flags: readonly string[],
): Promise<number> {
  const leader = await awaitLeader(system, signal);
  const urls = isLeaderOnly === true ? system.urls.slice(leader, leader + 1) : system.urls;
  const allArgs = [...args, ...flags, `--endpoints=${urls.join(",")}`];
  const { stdout } = await promisify(execFile)(program, allArgs, { signal, maxBuffer: 2 ** 26 });
  await waitUntilQuiet(system);
  return parseRate(stdout);
}

/** @throws Error if the report has errors, or no rate */
export function parseRate(report: string): number {
  const errors = report.split("Error distribution:")[1];
  if (errors !== undefined) throw new Error(`some calls of \`benchmark\` failed:${errors}`);
  const rate = /Requests\/sec:\s+([\d.]+)/.exec(report)?.[1];
  if (rate === undefined)
    throw new Error("the program printed no rate; expected `benchmark` from etcd's tools");
  return Math.round(Number(rate));
}
