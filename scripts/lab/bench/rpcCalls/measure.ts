/** Counts the calls that a cluster in the production shape sends to its three providers, and times a revocation. */
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { providerAccounts } from "../../../clusterAccess/addresses.ts";
import { findBasePort } from "../../../clusterAccess/ports.ts";
import { membershipReader } from "../../../contracts/membership.ts";
import { rejectOnAbort } from "../../../lib/interruption.ts";
import { printError } from "../../../lib/terminal.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { Cluster } from "../../../local/clusterType.ts";
import { startCluster } from "../../../local/launch.ts";
import { generatedPasswordEnvironment } from "../../productionApp.ts";

/** Calls a minute, at the provider that gets the most. */
export type CallRates = { readonly members: number; readonly sidecar: number };

export type RpcCallFigures = {
  readonly minutes: number;
  readonly idle: CallRates;
  /** The two halves of the time in which four restarted members wait for the fifth. */
  readonly standstill: readonly [CallRates, CallRates];
  /** From the start of the fifth member until all serve. */
  readonly recoveryMs: number;
  /** From the owner's transaction until the last member refuses the revoked machines. */
  readonly revocationMs: number;
};

type Options = { readonly minutes: number; readonly dataDir: string; readonly signal: AbortSignal };
type Call = { readonly provider: number; readonly account: number };

const nodeCount = 5;
const minuteMs = 60_000;
/** After an event, members need this long to return to one read a minute. */
const settleMs = 150_000;
const timeoutMs = 180_000;
const nodeEnvironment = {
  ...generatedPasswordEnvironment,
  CHAIN_POLL_MS: "60000",
  ANCHOR_EVERY_MS: "3600000",
};

export async function measureRpcCalls(options: Options): Promise<RpcCallFigures> {
  const { dataDir, signal } = options;
  const calls: Call[] = [];
  await using cluster = await startCluster(
    {
      dataDir,
      basePort: await findBasePort(nodeCount),
      nodeCount,
      tls: true,
      production: true,
      nodeEnvironment,
      report: printError,
      onProviderCall: (provider, account) => calls.push({ provider, account }),
    },
    signal,
  );
  return await Promise.race([measure(cluster, calls, options), rejectOnAbort(signal)]);
}

async function measure(
  cluster: Cluster,
  calls: Call[],
  { minutes, signal }: Options,
): Promise<RpcCallFigures> {
  async function countCalls(state: string, forMinutes: number): Promise<CallRates> {
    calls.length = 0;
    await pause(forMinutes * minuteMs, undefined, { signal });
    const members = countAtBusiest(calls, providerAccounts.members) / forMinutes;
    const sidecar = countAtBusiest(calls, providerAccounts.clients) / forMinutes;
    printError(
      `${state}: ${members.toFixed(1)} calls a minute, and ${sidecar.toFixed(1)} of the sidecar`,
    );
    return { members, sidecar };
  }

  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, timeoutMs);
  // As on a public chain, each read finds a new block.
  await rpc.call("evm_setIntervalMining", [1]);
  await cluster.startSidecar({ number: 1, app: "lab", roles: [] });
  await pause(settleMs, undefined, { signal });
  const idle = await countCalls("idle", minutes);

  await Promise.all(cluster.positions().map((position) => cluster.kill(position, "SIGKILL")));
  for (const position of cluster.positions().slice(1)) await cluster.restart(position);
  const early = await countCalls("no leader", minutes / 2);
  const late = await countCalls("still no leader", minutes / 2);
  const restartMs = performance.now();
  await cluster.restart(0);
  await cluster.waitUntilServing(timeoutMs);
  const recoveryMs = performance.now() - restartMs;

  await pause(settleMs, undefined, { signal });
  const revocationMs = await timeRevocation(cluster, rpc);
  return { minutes, idle, standstill: [early, late], recoveryMs, revocationMs };
}

function countAtBusiest(calls: readonly Call[], account: number): number {
  const own = calls.filter((call) => call.account === account);
  const byProvider = Map.groupBy(own, ({ provider }) => provider);
  return Math.max(0, ...[...byProvider.values()].map(({ length }) => length));
}

/** A local cluster lists no devices, so this revokes all of its machines. */
async function timeRevocation({ deployment, nodes }: Cluster, rpc: Endpoint): Promise<number> {
  const from = await membershipReader(rpc, deployment.contract).owner();
  const data = AbiFunction.encodeData(membershipAbi, "setAllowAnyDevice", [false]);
  await rpc.call("eth_sendTransaction", [{ from, to: deployment.contract, data }]);
  const startMs = performance.now();
  const haveAllRefused = () =>
    nodes.every(({ logFile }) => readFileSync(logFile, "utf8").includes('"code":"quote.rejected"'));
  if (await pollUntil(haveAllRefused, timeoutMs)) return performance.now() - startMs;
  throw new Error(`some members have not noticed the revocation after ${timeoutMs} ms`);
}
