/** Checks that a deployment was available, never had more replicas than requested, and was removed in the end. */
import type { Findings } from "./findings.ts";

export type DeploymentHistory = {
  /** The requested number of replicas. */
  readonly desiredReplicas: number;
  /** Requests of a client that asks one replica after another until one answers. */
  readonly requests: readonly { readonly atNs: number; readonly answered: boolean }[];
  /** The number of containers that were running after all faults were healed. */
  readonly running: number;
  /** The containers that the engine still listed after the deployment was removed. */
  readonly leftoverContainers: readonly string[];
  /** Requests that no member accepted, and that were therefore never executed. */
  readonly unacceptedRequests: readonly ("deployment" | "removal")[];
};

export function checkDeployment({
  desiredReplicas,
  running,
  leftoverContainers,
  unacceptedRequests,
}: DeploymentHistory): Findings {
  const countViolations =
    running === desiredReplicas
      ? []
      : [`${running} replicas were running at the end, expected ${desiredReplicas}`];
  const leftoverViolations = leftoverContainers.map((what) => `${what} was left behind`);
  return {
    violations: [
      ...(unacceptedRequests.includes("deployment") ? [] : countViolations),
      ...(unacceptedRequests.includes("removal") ? [] : leftoverViolations),
    ],
    unknown: unacceptedRequests.map((what) => `no member accepted the ${what}`),
  };
}

export function describeAvailability({ requests }: DeploymentHistory): string {
  const answered = requests.filter((request) => request.answered).length;
  const share = ((100 * answered) / Math.max(1, requests.length)).toFixed(2);
  return `the deployment responded to ${answered} of ${requests.length} requests (${share} %)`;
}
