/** Connects a starting node to its enclave (tee/own/enclave.ts), and checks that it runs as the measured file says. */
import { findForbiddenHostVariables } from "../config/hostVariables.ts";
import { findUnmeasuredVariables } from "../config/measuredVariables.ts";
import { getErrorMessage } from "../errors.ts";
import { createFairQueue } from "../http/load/fairQueue.ts";
import { type Enclave, openEnclave } from "../tee/own/enclave.ts";
import type { NodeContext } from "./nodeContext.ts";

export type NodeEnclave = Enclave & {
  /**
   * Like `quote`, for clients and services, which take turns. The agent makes one quote at a time, and each waiting call
   * blocks one of its threads. So it gets only one of these at a time, and the node's own proof and keys need not queue.
   *
   * Rejects with CallError overloaded, too.
   */
  quoteInTurn(requester: string, reportData: Uint8Array): ReturnType<Enclave["quote"]>;
};

const queuedQuotesMax = 256;
/** The caller has probably given up by then. */
const queuedMsMax = 10_000;
const agentOutageImpact =
  "no new quotes or secrets: this node cannot start, and members refuse its new channels once its last quote is old";

/** Resolves once the guest agent has returned this node's identity. */
export async function connectToGuestAgent({
  config,
  files,
  log,
  nodeState: { dependencies },
  onWaiting,
  signal,
}: NodeContext): Promise<NodeEnclave> {
  const reportProblem = dependencies.add("guest agent", agentOutageImpact);
  const enclave = await openEnclave({
    endpoint: config.dstackEndpoint,
    walletSecret: files.walletSecret,
    savedWallet: files.savedKeys?.wallet,
    log: log.child({ part: "tee" }),
    onWaiting(reason) {
      reportProblem(reason);
      onWaiting(`the guest agent: ${reason}`);
    },
    signal,
  });
  reportProblem(null);

  async function trackOutcome<Result>(call: Promise<Result>): Promise<Result> {
    try {
      const result = await call;
      reportProblem(null);
      return result;
    } catch (error) {
      reportProblem(getErrorMessage(error));
      throw error;
    }
  }

  // Quotes are requested only every few minutes, so the guest agent needs a probe. Deriving an unused key is the
  // cheapest request.
  dependencies.addProbe(() => trackOutcome(enclave.secret("health")));
  const quote: Enclave["quote"] = (reportData) => trackOutcome(enclave.quote(reportData));
  const queue = createFairQueue(queuedQuotesMax);
  return {
    ...enclave,
    quote,
    quoteInTurn(address, reportData) {
      const name = reportData.toHex();
      return queue({ address, name, signal: AbortSignal.timeout(queuedMsMax) }, () =>
        quote(reportData),
      );
    },
    secret: (path) => trackOutcome(enclave.secret(path)),
  };
}

/** Returns null unless this node's quotes would name a compose file that it was not started from. */
export function describeMeasuredMismatch(
  { environment }: NodeContext,
  { composeFile, composeHash }: Enclave,
): string | null {
  const names = findUnmeasuredVariables(composeFile, environment);
  if (names.length === 0) return null;
  return (
    `this node's release or variables differ from the measured app-compose.json, ${composeHash}, in ${names.join(", ")}; ` +
    "expected a container that was created from that file: check that the CVM can pull its images, and restart it"
  );
}

/** Whether the host may choose whom this node trusts. The host would then control this member. */
export function isControlledByHost(
  { log, onWaiting }: NodeContext,
  { allowedEnvs }: Enclave,
): boolean {
  const unsafeVariables = findForbiddenHostVariables(allowedEnvs);
  if (unsafeVariables.length === 0) return false;
  const problem = `its app-compose.json lets the host set ${unsafeVariables.join(", ")} (allowed_envs)`;
  onWaiting(`nothing: ${problem}; deploy one that \`npx dstack-cluster app-compose\` writes`);
  log.error({ variables: unsafeVariables }, `this node will not join the cluster: ${problem}`);
  return true;
}
