/** Verifies a cluster again and again, with a majority of the RPC endpoints, or else against the last view. */
import { withCombinedViews } from "../../../node/src/chain/endpoints/combinedViews.ts";
import { withSharedBlockReads } from "../../../node/src/chain/endpoints/sharedBlockReads.ts";
import { withRateLimitRetries } from "../../lib/patientEndpoint.ts";
import { printError } from "../../lib/terminal.ts";
import { openContract } from "../verify/contract.ts";
import type { VerifyOptions } from "../verify/options.ts";
import type { Report } from "../verify/report.ts";
import type { VerifyMethod } from "../verify/verify.ts";
import { examineCluster } from "../verify/verifyTarget.ts";
import { type ChainMemory, createChainMemory } from "./chainMemory.ts";
import { createLastView } from "./lastView.ts";
import { createRecoveryGuard } from "./recoveryGuard.ts";
import { chooseRpcQuorum, findRpcProblem } from "./rpcQuorum.ts";

export type ConnectReport = Report & {
  /** Aborts once a recovery has ended the memberships that the report is about. */
  readonly ended: AbortSignal;
};

export type Verifier = (method?: Omit<VerifyMethod, "openContract">) => Promise<ConnectReport>;

/** @returns a function that throws UsageError; Error if the chain cannot be read, and there is no recent view */
export function createVerifier(options: VerifyOptions): Verifier {
  const problem = findRpcProblem(options);
  const effect =
    options.rpc.length > 2 ? ". With this list, all endpoints must respond and agree" : "";
  if (problem !== null) printError(`warning: --rpc: ${problem}${effect}`);
  const lastView = createLastView(printError);
  const guard = createRecoveryGuard(printError);
  const memories = new Map<string, ChainMemory>();
  return async (method = {}) => {
    const report = await examineCluster(options, {
      ...method,
      isLean: true,
      openContract({ endpoints, contract }) {
        const patient = endpoints.map((rpc) =>
          withCombinedViews(withSharedBlockReads(withRateLimitRetries(rpc, options.timeoutMs))),
        );
        const quorum = chooseRpcQuorum(options, endpoints.length);
        const memory = memories.get(contract) ?? createChainMemory();
        memories.set(contract, memory);
        const { requireCurrent } = guard;
        const current = openContract(patient, contract, quorum, { ...memory, requireCurrent });
        return lastView.wrap(guard.wrap(memory.wrap(current)));
      },
    });
    const { cluster, passing } = report.verdict;
    if (passing > 0) guard.confirm(cluster);
    return { ...report, ended: guard.watch(cluster) };
  };
}
