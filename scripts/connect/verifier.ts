/** Verifies a cluster again and again, with a majority of the RPC endpoints, or else against the last view. */
import { withCombinedViews } from "../../node/src/chain/endpoints/combinedViews.ts";
import { withSharedBlockReads } from "../../node/src/chain/endpoints/sharedBlockReads.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { withRateLimitRetries } from "../lib/patientEndpoint.ts";
import { printError } from "../lib/terminal.ts";
import { openContract } from "../verify/contract.ts";
import type { MissingEvidence } from "../verify/finding.ts";
import type { VerifyOptions } from "../verify/options.ts";
import type { Report } from "../verify/report.ts";
import type { VerifyMethod } from "../verify/verify.ts";
import { examineCluster } from "../verify/verifyTarget.ts";
import { type ChainMemory, createChainMemory } from "./chainMemory.ts";
import { createCollateralMemory } from "./collateralMemory.ts";
import { chooseVerdictGraceMs, type Deadline } from "./lastVerdicts.ts";
import { createLastView } from "./lastView.ts";
import { createMemberMemory } from "./memberMemory.ts";
import { createRecoveryGuard } from "./recoveryGuard.ts";
import type { Member } from "./tunnel.ts";

export type ConnectReport = Report & {
  /** Aborts once a recovery has ended the memberships that the report is about. */
  readonly ended: AbortSignal;
  /** The members that pass, or whose last verdict holds (lastVerdicts.ts). */
  readonly trusted: readonly Member[];
  /** How long verdicts and the last view are kept. */
  readonly chainGraceMs: number;
  /** The end of the last view's grace period. Each successful read moves it. */
  readonly viewDeadline: Deadline;
  /** One for each outage that goes on. */
  readonly deadlines: readonly Deadline[];
};

export type Verifier = (
  method?: Omit<VerifyMethod, "openContract" | "memory">,
) => Promise<ConnectReport>;

/** @returns a function that throws UsageError; Error if the chain cannot be read, and there is no recent view */
export function createVerifier(options: VerifyOptions): Verifier {
  const collateral = createCollateralMemory(printError);
  const getGraceMs = (): number => chooseVerdictGraceMs(members.getGrace());
  const lastView = createLastView(printError, getGraceMs);
  const members = createMemberMemory(listExpired, lastView.getUsedAgeMs);
  const viewDeadline: Deadline = { cause: "chain", leftMs: lastView.measureLeftMs };
  const guard = createRecoveryGuard(printError);
  const memories = new Map<string, ChainMemory>();

  /** The last view stands in for the chain, so a known machine's admission is missing only after its grace period. */
  function listExpired(): readonly MissingEvidence[] {
    const isExpired = listCollateralDeadline().some(({ leftMs }) => leftMs() < 0);
    return isExpired ? ["chain", "collateral"] : ["chain"];
  }

  function listCollateralDeadline(): readonly Deadline[] {
    const expiryMs = collateral.findExpiryMs();
    if (expiryMs === null) return [];
    const endsMs = expiryMs + (members.getGrace()?.collateralMs ?? 0);
    return [{ cause: "collateral", leftMs: () => endsMs - Date.now() }];
  }

  return async (method = {}) => {
    const report = await examineCluster(options, {
      ...method,
      isLean: true,
      acceptsUnreadElections: true,
      memory: { ...members, ...collateral },
      openContract({ endpoints, contract }) {
        const patient = endpoints.map((rpc) =>
          withCombinedViews(withSharedBlockReads(withRateLimitRetries(rpc, options.timeoutMs))),
        );
        const quorum = quorumSize(endpoints.length);
        const memory = memories.getOrInsertComputed(contract, () => createChainMemory());
        const { requireCurrent } = guard;
        const current = openContract(patient, contract, quorum, { ...memory, requireCurrent });
        return lastView.wrap(guard.wrap(memory.wrap(current)));
      },
    });
    const { cluster, passing } = report.verdict;
    if (passing > 0) guard.confirm(cluster);
    return {
      ...report,
      ended: guard.watch(cluster),
      trusted: members.listTrusted(report.verdict),
      chainGraceMs: getGraceMs(),
      viewDeadline,
      deadlines: [...(cluster.isLastView ? [viewDeadline] : []), ...listCollateralDeadline()],
    };
  };
}

/** The deadlines after a verification that could not even read the contract. */
export function addViewDeadline({ deadlines, viewDeadline }: ConnectReport): readonly Deadline[] {
  return [...new Set([viewDeadline, ...deadlines])];
}
