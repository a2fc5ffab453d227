/** `runWorker`: takes jobs from a cluster's market until it is told to stop. */
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { reasonOf } from "../../lib/failure.ts";
import { keyIn } from "../../lib/key.ts";
import { say } from "../../lib/terminal.ts";
import { createAccount } from "../../operations/jobs/account.ts";
import {
  createContainerProgram,
  removeLeftContainers,
  requireDocker,
} from "../../operations/worker/container.ts";
import { createContentClient } from "../../operations/worker/content.ts";
import type { Policy } from "../../operations/worker/device/policy.ts";
import { settleEarnings } from "../../operations/worker/earnings.ts";
import {
  removeLeftFolders,
  requireSingleWorker,
  workerId,
} from "../../operations/worker/folders.ts";
import { type Market, openMarket } from "../../operations/worker/market.ts";
import { openMemberWallet } from "../../operations/worker/member.ts";
import { createWasmProgram } from "../../operations/worker/wasm.ts";
import { runWorker } from "../../operations/worker/worker.ts";
import { findChain, findMembers } from "../../target/find.ts";
import { namedMembers } from "../../target/options.ts";
import { command, lent, type Parsed } from "./cli.ts";

const callMsMax = 30_000;

export async function main(args: readonly string[]): Promise<Result> {
  const options = command().parse(args, { from: "user" }).opts<Parsed>();
  const { docker, wasm, contract = null, contact = null, jobs = null } = options;
  if (!docker && !wasm) throw new UsageError("expected --docker, --wasm or both: what it runs");
  if (docker) await requireDocker();
  const { agent, walletSecret } = options;
  const signer =
    agent === undefined ? await keyIn(options.key) : await openMemberWallet(agent, walletSecret);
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
  const ended = new AbortController();
  const settled = settle(options, market, ended.signal).catch((error: unknown) => {
    say(`what is earned waits for somebody to settle it: ${reasonOf(error)}`);
  });
  const outcomes = await runWorker({
    market,
    content,
    contact,
    say,
    shareFailures: options.shareFailures,
    shareOutput: options.shareOutput,
    jobsMax: jobs,
    ...interrupts(),
    minReward: options.minReward ?? 0n,
    capabilities: { ...lent(options), gpuModel, vramMb, docker, wasm, network: options.network },
    policy: policyOf(options),
    programs: {
      ...(docker && { docker: createContainerProgram(owner, options.network) }),
      ...(wasm && { wasm: createWasmProgram(content) }),
    },
  }).finally(() => ended.abort());
  await settled;
  const count = (wanted: string) => outcomes.filter((each) => each === wanted).length;
  const document = {
    worker: market.address,
    completed: count("completed"),
    failed: count("failed"),
    released: count("released"),
    lost: count("lost"),
  };
  const { completed, failed, released } = document;
  const text = `${completed} jobs completed, ${failed} failed, ${released} given back.`;
  return { exitCode: exitCodes.done, document, text };
}

/** Never uses a member's wallet: two senders from one account would hold up the member's own transactions. */
async function settle(options: Parsed, market: Market, ending: AbortSignal): Promise<void> {
  if (options.rpc === undefined && namedMembers(options) !== undefined) {
    say('without --rpc, rewards wait for somebody to "job settle" them');
    return;
  }
  const rpc = await findChain(options, callMsMax);
  const account = createAccount(await keyIn(options.key), rpc);
  await settleEarnings({ market, rpc, account, say }, ending);
}

function policyOf(options: Parsed): Policy | null {
  const { whenIdle, busyMax, batteryMin = null, celsiusMax, hours = null } = options;
  return whenIdle ? { busyMax: busyMax / 100, batteryMin, celsiusMax, hours } : null;
}

/** The first Ctrl-C finishes the present jobs, the second gives them back. */
function interrupts(): { readonly finishing: AbortSignal; readonly leaving: AbortSignal } {
  const [finishing, leaving] = [new AbortController(), new AbortController()];
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      if (finishing.signal.aborted || signal !== "SIGINT") leaving.abort();
      else say("no more jobs; Ctrl-C once more gives back those at hand");
      finishing.abort();
    });
  }
  return { finishing: finishing.signal, leaving: leaving.signal };
}
