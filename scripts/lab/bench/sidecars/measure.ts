/** Measures what many sidecars cost a cluster in the production shape. README.md has the method. */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { privateRole } from "../../../../node/src/stateMachine/etcd/reservedNames.ts";
import { providerAccounts } from "../../../clusterAccess/addresses.ts";
import { admit } from "../../../clusterAccess/admit.ts";
import { get } from "../../../clusterAccess/request.ts";
import { readProcessUsage } from "../../../lib/usage.ts";
import { startAppAgent } from "../../../local/app/agent.ts";
import { grantRoles } from "../../../local/app/grantRoles.ts";
import type { Cluster } from "../../../local/clusterType.ts";
import type { VerifyOptions } from "../../../verify/options.ts";
import { createFleet, type Fleet } from "./fleet.ts";
import { renewEveryMs } from "./idleApp.ts";
import type { ProviderCalls } from "./providerCalls.ts";

export type SidecarLoad = {
  /** One of its followers is killed and restarted. */
  readonly cluster: Cluster;
  readonly count: number;
  readonly idleMs: number;
  readonly providerCalls: ProviderCalls;
  /** The defaults for a local cluster. */
  readonly verifyOptions: VerifyOptions;
  readonly signal: AbortSignal;
};

export type SidecarPhase = {
  readonly durationMs: number;
  /** 1 is a whole core. */
  readonly leaderCoreShare: number;
  /** The mean of the followers that run at the end of the phase. */
  readonly followerCoreShare: number;
  readonly elections: number;
  readonly lostConnections: number;
  readonly lostLeases: number;
  readonly verifications: number;
  /** All sidecars' calls to each provider, extrapolated from those that verify by themselves. null if none of those did. */
  readonly rpcCalls: number | null;
  /** All members' calls to each provider. */
  readonly memberRpcCalls: number;
};

export type SidecarFigures = {
  readonly count: number;
  readonly start: SidecarPhase;
  readonly idle: SidecarPhase;
  /** From the kill of a follower until all apps have their leases and watches again. */
  readonly reconnect: SidecarPhase;
  /** From its new start until it has served for long enough that each lease was renewed. */
  readonly restart: SidecarPhase;
};

type Fleets = { readonly complete: Fleet; readonly sharing: Fleet };

/** This many sidecars share nothing, and call the providers. */
const completeCountMax = 20;
/** With more, one thread cannot keep their timeouts when they all reconnect. */
const countInProcessMax = 250;
const timeoutMs = 180_000;
/** Time for the apps to notice a closed connection, and to report that. */
const noticeMs = 1_000;
const statusSchema = z.object({
  term: z.number(),
  leader: z.object({ endpoint: z.string() }).nullable(),
});

export async function measureSidecars(load: SidecarLoad): Promise<SidecarFigures> {
  const { cluster, count, idleMs, signal } = load;
  const agent = await allowApp(load);
  const verifyOptions = { ...load.verifyOptions, dataDir: cluster.layout.dataDir, quorum: true };
  const logFile = cluster.layout.log("sidecars");
  const fleets = { complete: createFleet(logFile, signal), sharing: createFleet(logFile, signal) };
  const wait = (ms: number) => pause(ms, undefined, { signal });
  const waitForApps = () =>
    Promise.all(Object.values(fleets).map((fleet) => fleet.waitUntilConnected()));
  try {
    const start = await measurePhase(load, fleets, async () => {
      const completeCount = Math.min(count, completeCountMax);
      fleets.complete.add({ count: completeCount, agent, verifyOptions, sharesVerdicts: false });
      for (let left = count - completeCount; left > 0; left -= countInProcessMax) {
        fleets.sharing.add({
          count: Math.min(left, countInProcessMax),
          agent,
          verifyOptions: { ...verifyOptions, rpc: [cluster.rpcUrl] },
          sharesVerdicts: true,
        });
      }
      await waitForApps();
    });
    await wait(idleMs / 6);
    const idle = await measurePhase(load, fleets, () => wait(idleMs));
    const { leader } = await readLeadership(cluster);
    const follower = cluster.positions().find((position) => position !== leader) ?? leader;
    const reconnect = await measurePhase(load, fleets, async () => {
      await cluster.kill(follower, "SIGKILL");
      await wait(noticeMs);
      await waitForApps();
    });
    const restart = await measurePhase(load, fleets, async () => {
      await cluster.restart(follower);
      await cluster.waitUntilServing(timeoutMs);
      await wait(Math.min(idleMs, renewEveryMs));
      await waitForApps();
    });
    return { count, start, idle, reconnect, restart };
  } finally {
    for (const fleet of Object.values(fleets)) fleet.stop();
  }
}

/** @returns the socket of the app's guest agent, once all members have read its role */
async function allowApp({ cluster, signal }: SidecarLoad): Promise<string> {
  const { user, socket: agent } = await startAppAgent("idle");
  await grantRoles(cluster.layout, user, [privateRole]);
  const deadlineMs = performance.now() + timeoutMs;
  for (; ; await pause(noticeMs, undefined, { signal })) {
    try {
      for (const { url } of cluster.nodes) await admit(new URL(url), { agent });
      return agent;
    } catch (error) {
      if (performance.now() > deadlineMs) throw error;
    }
  }
}

async function measurePhase(
  load: SidecarLoad,
  fleets: Fleets,
  work: () => Promise<void>,
): Promise<SidecarPhase> {
  const { cluster } = load;
  const readCpuSeconds = () => cluster.nodes.map((node) => readProcessUsage(node)?.cpuSeconds);
  const { leader, term } = await readLeadership(cluster);
  const [before, cpuBefore] = [readCounters(load, fleets), readCpuSeconds()];
  await work();
  const after = readCounters(load, fleets);
  const growth = (name: keyof typeof after) => after[name] - before[name];
  const shares = readCpuSeconds().map((seconds, position) =>
    seconds === undefined
      ? null
      : (1_000 * (seconds - (cpuBefore[position] ?? 0))) / growth("timeMs"),
  );
  const followerShares = shares.toSpliced(leader, 1).filter((share) => share !== null);
  const callsEach = growth("clientCalls") / growth("completeVerifications");
  const rpcCalls = growth("verifications") === 0 ? 0 : callsEach * growth("verifications");
  return {
    durationMs: growth("timeMs"),
    leaderCoreShare: shares[leader] ?? Number.NaN,
    followerCoreShare:
      followerShares.reduce((sum, share) => sum + share, 0) / followerShares.length,
    elections: (await readLeadership(cluster)).term - term,
    lostConnections: growth("lostConnections"),
    lostLeases: growth("lostLeases"),
    verifications: growth("verifications"),
    rpcCalls: Number.isFinite(rpcCalls) ? Math.round(rpcCalls) : null,
    memberRpcCalls: Math.round(growth("memberCalls")),
  };
}

function readCounters({ providerCalls }: SidecarLoad, { complete, sharing }: Fleets) {
  const sum: Fleet["sum"] = (field) => complete.sum(field) + sharing.sum(field);
  return {
    timeMs: performance.now(),
    lostConnections: sum("lostConnections"),
    lostLeases: sum("lostLeases"),
    verifications: sum("verifications"),
    completeVerifications: complete.sum("verifications"),
    clientCalls: providerCalls.count(providerAccounts.clients),
    memberCalls: providerCalls.count(providerAccounts.members),
  };
}

async function readLeadership({ nodes }: Cluster) {
  const running = nodes.find((node) => node.pid() !== null);
  const { text } = await get(`${running?.url}/status`, timeoutMs);
  const { term, leader } = statusSchema.parse(JSON.parse(text));
  return { term, leader: nodes.findIndex(({ url }) => url === leader?.endpoint) };
}
