/** Verifies a cluster again and again, with a majority of the RPC endpoints, or else against the last view. */
import { withCombinedViews } from "../../../node/src/chain/endpoints/combinedViews.ts";
import { withRateLimitRetries } from "../../lib/patientEndpoint.ts";
import { printError } from "../../lib/terminal.ts";
import { openContract } from "../verify/contract.ts";
import type { VerifyOptions } from "../verify/options.ts";
import type { Report } from "../verify/report.ts";
import type { VerifyMethod } from "../verify/verify.ts";
import { examineCluster } from "../verify/verifyTarget.ts";
import { createLastView } from "./lastView.ts";
import { chooseRpcQuorum, findRpcProblem } from "./rpcQuorum.ts";

/** @returns a function that throws UsageError; Error if the chain cannot be read, and there is no recent view */
export function createVerifier(
  options: VerifyOptions,
): (method?: Omit<VerifyMethod, "openContract">) => Promise<Report> {
  const problem = findRpcProblem(options);
  const effect =
    options.rpc.length > 2 ? ". With this list, all endpoints must respond and agree" : "";
  if (problem !== null) printError(`warning: --rpc: ${problem}${effect}`);
  const lastView = createLastView(printError);
  return (method = {}) =>
    examineCluster(options, {
      ...method,
      openContract({ endpoints, contract }) {
        const patient = endpoints.map((rpc) =>
          withCombinedViews(withRateLimitRetries(rpc, options.timeoutMs)),
        );
        return lastView.wrap(
          openContract(patient, contract, chooseRpcQuorum(options, endpoints.length)),
        );
      },
    });
}
