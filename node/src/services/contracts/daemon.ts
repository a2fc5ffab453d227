/** Reads one declared contract at each member, and reports its events. */
import { setTimeout as pause } from "node:timers/promises";
import { ClusterError, getErrorMessage } from "../../errors.ts";
import type { At, Report, z } from "../../framework/service.ts";
import { createPollState, findSettledBlock } from "../events/daemon.ts";
import { readSource } from "../events/follow.ts";
import { fetchHeader } from "../events/logs.ts";
import { signerAddress } from "../signed.ts";
import type { logsSchema } from "./deliver.ts";
import { comparePositions, type contractTables, type Declared, readProgress } from "./tables.ts";

type MemberContext = At<typeof contractTables>;

export type Followed = Declared & {
  readonly hasBytecode: boolean;
  readonly confirmations: number | undefined;
  readonly reports: {
    readonly deploy: Report<null>;
    readonly logs: Report<z.infer<typeof logsSchema>>;
    readonly rewind: Report<string>;
  };
};

/** Such a chain makes blocks only on demand, so nobody can wait for finality. */
const developmentChainId = 31_337;
/** Members of earlier versions let root write a service's tables. */
const guardedVersion = 9;
/** RPC providers meter calls. A member polls sooner once the position has moved, because more events may wait. */
const pollMs = { development: 1_000, confirmed: 5_000, final: 30_000 } as const;
const checkEveryMs = 250;
/** Many failures are transient, such as a change of leader. */
const failuresMax = 3;
/** Without events, the position is reported after this much of the chain's time. */
const idleSeconds = 30;

export async function followContract(followed: Followed, at: MemberContext): Promise<void> {
  const { service, name, confirmations } = followed;
  const noteProblem = at.dependsOn(`contract ${service}/${name}`, "its events and calls");
  const isDevelopment = at.chain.chainId === developmentChainId;
  const everyMs = pollMs[isDevelopment ? "development" : confirmations ? "confirmed" : "final"];
  const pollState = createPollState();
  const readKey = () => at.read((tables) => readProgress(followed, tables, at.chain.chainId)?.key);
  let needsFunds = followed.hasBytecode || isDevelopment;
  for (let failures = 0; ;) {
    const [key, dueMs] = [readKey(), performance.now() + everyMs];
    try {
      if (needsFunds) await fundWallet(at);
      needsFunds = false;
      noteProblem(await pollContract(followed, at, pollState));
      failures = 0;
    } catch (error) {
      failures += 1;
      if (failures >= failuresMax) noteProblem(describeError(error));
    }
    do await pause(checkEveryMs, undefined, { signal: at.signal });
    while (performance.now() < dueMs && readKey() === key);
  }
}

/** If the node refuses a report, as at a full share, the cause is in the fault. */
function describeError(error: unknown): string {
  const isRefused = error instanceof ClusterError && error.fault.code === "command.refused";
  return isRefused ? error.fault.reason : getErrorMessage(error);
}

/** @returns why the service gets no events; null if nothing is wrong */
export async function pollContract(
  followed: Followed,
  at: MemberContext,
  pollState = createPollState(),
): Promise<string | null> {
  const { name, events, reports } = followed;
  if (at.clusterVersion() < guardedVersion) return "it waits until all members are upgraded";
  // A standby cluster must stay empty, and must not act on the events that the original has handled.
  if (at.awaitsRestore()) return null;
  const progress = at.read((tables) => readProgress(followed, tables, at.chain.chainId));
  if (progress === null) {
    if (!followed.hasBytecode)
      return `the service's code has no address for it on chain ${at.chain.chainId}, and no bytecode`;
    await at.report(reports.deploy, null);
    return `it is deployed once the wallet ${await readWallet(at)} has funds, and the block is final`;
  }
  const { key, address, newest, lastEvent } = progress;
  const head = progress.positions.size === 0 ? null : await fetchHeader(at.rpc, "latest");
  if (head === null) return null;
  const settled = findSettledBlock(pollState, head, performance.now());
  const confirmations = await countConfirmations(followed, at, head.block);
  const stored = at.read(({ contractReports }) => Object.values(contractReports.get(name) ?? {}));
  const source = {
    ...progress,
    source: name,
    version: 0,
    events,
    confirmedBlocks: newest.hash === "" ? [] : [newest],
    reportedBlocks: stored
      .flatMap((report) => (report.key === key ? Object.keys(report.seals).map(Number) : []))
      .toSorted((a, b) => a - b),
    idleSeconds,
  };
  const seen = await readSource(
    at.rpc,
    { head, settled, confirmations },
    source,
    pollState.logCache,
  );
  if (seen !== null && "logReport" in seen) {
    const { blocks, logs } = seen.logReport;
    await at.report(reports.logs, { key, blocks, logs });
  } else if (seen !== null) {
    if (lastEvent !== undefined && comparePositions(newest, lastEvent) <= 0)
      return `the chain has replaced block ${lastEvent.block}, whose event was handled: correct the service's data, and release it with a startBlock after that block`;
    await at.report(reports.rewind, key);
  }
  const hasCode =
    lastEvent !== undefined || (await at.rpc("eth_getCode", [address, "latest"])) !== "0x";
  return hasCode ? null : `${address} is not a contract on chain ${at.chain.chainId}`;
}

async function countConfirmations(
  { confirmations }: Followed,
  { chain, rpc }: MemberContext,
  headBlock: number,
): Promise<number> {
  if (confirmations !== undefined) return confirmations;
  if (chain.chainId === developmentChainId) return 1;
  const final = await fetchHeader(rpc, "finalized");
  if (final === null) throw new Error("the RPC endpoints have no final block");
  return Math.max(1, headBlock - final.block + 1);
}

async function readWallet({ secret }: MemberContext): Promise<string> {
  return signerAddress(`0x${await secret("wallet")}`);
}

/** A rehearsal's chain has a real chain's id, so this is tried there too. A real chain refuses it, and the operator funds the wallet. */
async function fundWallet(at: MemberContext): Promise<void> {
  const wallet = await readWallet(at);
  if ((await at.rpc("eth_getBalance", [wallet, "latest"])) !== "0x0") return;
  await at.rpc("anvil_setBalance", [wallet, `0x${(10n ** 18n).toString(16)}`]).catch(() => null);
}
