/** The state of a cluster as seen from outside, at one moment. */
import type { FaultLabel } from "./control/messages.ts";
import { fetchStatus, type NodeStatus } from "./members/status.ts";
import { checkHealth } from "./node.ts";

export type ObservedNode = {
  readonly number: number;
  /** The node's URL for clients. */
  readonly url: string;
  readonly process: "runs" | "paused" | "down";
  /** `null`: the node does not respond. */
  readonly status: NodeStatus | null;
  /** Why the node does not serve; `null`: it serves. */
  readonly trouble: string | null;
  /** Why the node is unhealthy, apart from whether it serves. */
  readonly warning?: string;
  /** Faults on the node. */
  readonly marks: readonly FaultLabel[];
};

export type Observation = {
  /** Ascending by number. */
  readonly nodes: readonly ObservedNode[];
  /** The number of the latest block; `null`: the chain is unreachable. */
  readonly head: number | null;
};

export const noAgentLabel: FaultLabel = { text: "no guest agent", hampers: true };
/** The timeout of the retry, if a node did not respond to the first request. */
const secondTimeoutMs = 5_000;

/**
 * A running node counts as unreachable only after it has missed two requests. A paused node accepts connections but never responds, so it is not queried.
 */
export async function observeNode(
  node: Omit<ObservedNode, "status" | "trouble" | "warning">,
): Promise<ObservedNode> {
  // A caller may pass an earlier observation, whose warning must not be kept.
  const { number, url, process, marks } = node;
  if (process !== "runs") return { number, url, process, marks, status: null, trouble: process };
  const [status, { problem: trouble, warning: daemonWarning }] = await Promise.all([
    fetchStatus(url).then((firstResult) => firstResult ?? fetchStatus(url, secondTimeoutMs)),
    checkHealth(url).then((firstResult) =>
      firstResult.responded ? firstResult : checkHealth(url, secondTimeoutMs),
    ),
  ]);
  const loss =
    status?.missingValues && `lost values: ${status.missingValues}; run \`dstack-cluster doctor\``;
  const warning = [loss, daemonWarning].filter(Boolean).join("; ");
  return { number, url, process, marks, status, trouble, ...(warning && { warning }) };
}

/** Whether a fault on the node may keep it from serving. */
export function isImpaired({ marks }: ObservedNode): boolean {
  return marks.some(({ hampers }) => hampers);
}

/** The node that reports itself as leader with the highest term, or `null` if there is no leader. */
export function findLeader(nodes: readonly ObservedNode[]): ObservedNode | null {
  const leading = nodes.filter(({ status }) => status?.role === "leader");
  return leading.sort((a, b) => (b.status?.term ?? 0) - (a.status?.term ?? 0))[0] ?? null;
}

export function nodesInState(
  process: ObservedNode["process"],
  { nodes }: Observation,
): readonly number[] {
  return nodes.filter((node) => node.process === process).map(({ number }) => number);
}

export function servingNodes({ nodes }: Observation): readonly number[] {
  return nodes.filter(({ trouble }) => trouble === null).map(({ number }) => number);
}
