/** `work`: takes jobs from a cluster's market until it is stopped. */

import { findChain, findMembers } from "../../../clusterAccess/find.ts";
import { getNamedMembers } from "../../../clusterAccess/options.ts";
import { exitCodes, type Result, UsageError } from "../../../lib/command.ts";
import { describeError } from "../../../lib/failure.ts";
import { loadOrCreateKey } from "../../../lib/key.ts";
import { startProgress, stopProgress, withProgress } from "../../../lib/progress.ts";
import { printLine } from "../../../lib/terminal.ts";
import { createAccount } from "../account.ts";
import { command, offeredResources, type WorkOptions } from "./cli.ts";
import { createContainerProgram, removeLeftContainers, requireDocker } from "./container.ts";
import { createContentClient } from "./content.ts";
import type { Policy } from "./device/policy.ts";
import { settleEarnings } from "./earnings.ts";
import { removeLeftFolders, requireSingleWorker, workerId } from "./folders.ts";
import { type Market, openMarket } from "./market.ts";
import { openMemberWallet } from "./member.ts";
import { createWasmProgram } from "./wasm.ts";
import { runWorker } from "./worker.ts";

const callTimeoutMs = 30_000;

export async function main(args: readonly string[]): Promise<Result> {
  const options = command().parse(args, { from: "user" }).opts<WorkOptions>();
  const { docker, wasm, contract = null, contact = null, jobs = null } = options;
  if (!docker && !wasm)
    throw new UsageError("expected --docker, --wasm or both, to choose which jobs to run");
  if (docker) await requireDocker();
  const { agent, walletSecret } = options;
  const signer =
    agent === undefined
      ? await loadOrCreateKey(options.key)
      : await openMemberWallet(agent, walletSecret);
  const market = await openMarket({
    members: await findMembers(options),
    signer,
    contract,
    token: options.token,
  });
  const owner = workerId(market);
  requireSingleWorker(owner);
  if (docker) await removeLeftContainers(owner);
  await removeLeftFolders(owner);
  const content = createContentClient(market);
  const { gpuModel = null, vram: vramMb = 0 } = options;
  const settlementAbort = new AbortController();
  const settled = settle(options, market, settlementAbort.signal).catch((error: unknown) => {
    printLine(`earnings stay unpaid until somebody settles them: ${describeError(error)}`);
  });
  stopProgress();
  const outcomes = await runWorker({
    market,
    content,
    contact,
    log: printLine,
    shareFailures: options.shareFailures,
    shareOutput: options.shareOutput,
    jobsMax: jobs,
    ...listenForInterrupts(),
    minReward: options.minReward ?? 0n,
    capabilities: {
      ...offeredResources(options),
      gpuModel,
      vramMb,
      docker,
      wasm,
      network: options.network,
    },
    policy: toPolicy(options),
    programs: {
      ...(docker && { docker: createContainerProgram(owner, options.network) }),
      ...(wasm && { wasm: createWasmProgram(content) }),
    },
  }).finally(() => settlementAbort.abort());
  startProgress();
  await withProgress("Settling the last earnings", settled);
  const countOutcomes = (outcome: string) => outcomes.filter((each) => each === outcome).length;
  const document = {
    worker: market.address,
    completed: countOutcomes("completed"),
    failed: countOutcomes("failed"),
    released: countOutcomes("released"),
    lost: countOutcomes("lost"),
  };
  const { completed, failed, released } = document;
  const text = `${completed} ${completed === 1 ? "job" : "jobs"} completed, ${failed} failed, ${released} released.`;
  return { exitCode: exitCodes.success, document, text };
}

/**
 * Settles the worker's earnings. It never uses a member's wallet, because a second sender on that account would block
 * the member's own transactions.
 */
async function settle(options: WorkOptions, market: Market, signal: AbortSignal): Promise<void> {
  if (options.rpc === undefined && getNamedMembers(options) !== undefined) {
    printLine('without --rpc, rewards wait for somebody to "job settle" them');
    return;
  }
  const rpc = await findChain(options, callTimeoutMs);
  const account = createAccount(await loadOrCreateKey(options.key), rpc);
  await settleEarnings({ market, rpc, account, log: printLine }, signal);
}

function toPolicy(options: WorkOptions): Policy | null {
  const { whenIdle, busyMax, batteryMin = null, celsiusMax, hours = null } = options;
  return whenIdle ? { busyMax: busyMax / 100, batteryMin, celsiusMax, hours } : null;
}

/** After the first Ctrl-C the worker finishes its running jobs. A second Ctrl-C releases them. */
function listenForInterrupts(): {
  readonly drainSignal: AbortSignal;
  readonly abortSignal: AbortSignal;
} {
  const [drainController, abortController] = [new AbortController(), new AbortController()];
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      if (drainController.signal.aborted || signal !== "SIGINT") abortController.abort();
      else printLine("accepting no more jobs; press Ctrl-C again to release the running ones");
      drainController.abort();
    });
  }
  return { drainSignal: drainController.signal, abortSignal: abortController.signal };
}
