/** What a member reports about itself. It only paces a rollout: `verify` decides afterwards whether it was true. */
import { z } from "zod";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { exitReportSchema } from "../../../node/src/runtime/report/memberLog.ts";
import { address } from "../../deploymentState/deployment.ts";
import {
  createFailureAwareClient,
  describeLastExit,
  describeStartFailure,
} from "../../verify/startFailure.ts";

export type MemberState = {
  readonly wallet: z.infer<typeof address> | null;
  /**
   * Changes when the member is restarted; null if it does not respond. All processes that follow a failed one report the
   * same `startId` here, so that a node which keeps exiting is not taken for an updated one.
   */
  readonly bootKey: string | null;
  /** Its version of dstack-cluster; null if it does not respond. */
  readonly version: string | null;
  readonly isLeader: boolean;
  /** Why the member does not serve, or why the others cannot rely on its disk yet; null if all is well. */
  readonly problem: string | null;
  /** Whether the node cannot start or keeps exiting, so that waiting does not help. `problem` has the reason. */
  readonly cannotStart: boolean;
  /** Whether it is unhealthy only because a service's daemon keeps failing. It still counts for the quorum then. */
  readonly hasFailingDaemon: boolean;
  /** `lost`: its reads have failed for several minutes. */
  readonly chain: "read" | "lost" | "unknown";
};

const responseTimeoutMs = 10_000;
const chainLostAfterMs = 300_000;
/** Longer than an election, or the rejoin of a member that has just begun to respond. */
export const downAfterMs = 30_000;
const statusSchema = z.object({
  node: z.object({
    wallet: address.nullable(),
    bootKey: z.string().regex(/^\w+$/),
    version: z.string(),
  }),
  role: z.string(),
  chain: z.object({ ageMs: z.number().nullish(), problem: z.string().optional() }).optional(),
  waitingFor: z.string().optional(),
  attestation: z.string().optional(),
  lastExit: exitReportSchema.optional(),
});
const healthSchema = z.object({
  files: z.object({ ok: z.boolean(), reason: z.string().default("") }).nullish(),
});

/** @param url null if the member's CVM has not booted yet */
export async function fetchMemberState(url: string | null): Promise<MemberState> {
  const silent = {
    wallet: null,
    bootKey: null,
    version: null,
    isLeader: false,
    cannotStart: false,
    hasFailingDaemon: false,
    chain: "unknown",
  } as const;
  if (url === null) return { ...silent, problem: "its CVM boots" };
  const client = createFailureAwareClient(url, responseTimeoutMs);
  const status = await client.fetchJson(statusSchema, "/status");
  const failure = client.getStartFailure();
  if (failure !== null) {
    const problem = describeStartFailure(failure);
    return { ...silent, bootKey: failure.startId, problem, cannotStart: true };
  }
  if (status.kind === "none")
    return { ...silent, problem: `${url} does not respond: ${status.reason}` };
  const { node, role, lastExit } = status.value;
  const health = await client.fetchJson(healthSchema, "/health?verbose");
  const files = health.kind === "answer" ? health.value.files : null;
  const problem =
    health.kind === "none"
      ? addReasons(health.reason, status.value)
      : files?.ok === false
        ? files.reason
        : null;
  const bootKey = lastExit?.startId ?? node.bootKey;
  const chain = judgeChainAccess(status.value);
  const isLeader = role === "leader";
  const hasFailingDaemon = client.isReadyButUnhealthy();
  return { ...node, bootKey, isLeader, problem, cannotStart: false, hasFailingDaemon, chain };
}

function judgeChainAccess({ chain }: z.infer<typeof statusSchema>): MemberState["chain"] {
  if (chain?.ageMs == null) return "unknown";
  if (chain.problem === undefined) return "read";
  return chain.ageMs >= chainLostAfterMs ? "lost" : "unknown";
}

function addReasons(
  reason: string,
  { waitingFor = "", attestation = "", lastExit }: z.infer<typeof statusSchema>,
): string {
  return [
    reason,
    ...(reason.includes(waitingFor) ? [] : [`it is waiting for ${waitingFor}`]),
    ...(reason.includes(attestation) ? [] : [attestation]),
    ...(lastExit === undefined ? [] : [describeLastExit(lastExit)]),
  ].join("; ");
}

/**
 * A healthy member may restart while all others are healthy. Other holders' members may be down, if the healthy others are
 * still a quorum. One that is not healthy adds no fault by restarting if a quorum serves without it. The same holds if
 * nobody serves and all respond, because a cold start then has them all.
 * A node that cannot start has nothing to lose.
 *
 * If nobody serves and some are silent, the cluster may be in an election, or only this machine may be cut off. Once that
 * has lasted, the cluster counts as down, and no restart can make it worse. If no member responds at all, only one
 * restarts: it has to respond afterwards, which shows that the network is not the cause.
 *
 * @param states all members of the contract, by unique names. `isForeign` marks those that `member`'s folder does not run.
 * @param outageMs for how long no member has been seen to serve
 * @returns null if `member` may restart now
 */
export function findRestartObstacle(
  member: string,
  states: ReadonlyMap<
    string,
    Pick<MemberState, "problem" | "bootKey" | "cannotStart"> & {
      readonly isOutdated: boolean;
      readonly isForeign?: boolean;
    }
  >,
  outageMs: number,
): string | null {
  const others = [...states].filter(([name]) => name !== member);
  const unhealthy = others.filter(([, { problem }]) => problem !== null);
  const first = unhealthy.find(([, { isForeign }]) => !isForeign) ?? unhealthy[0];
  if (first === undefined || states.get(member)?.cannotStart) return null;
  const hasQuorum = others.length - unhealthy.length >= quorumSize(states.size);
  if (hasQuorum && first[1].isForeign) return null;
  const isStandstill = others.every(
    ([, { problem, bootKey }]) => problem !== null && bootKey !== null,
  );
  if (states.get(member)?.problem !== null && (hasQuorum || isStandstill)) return null;
  const all = [...states.values()];
  if (all.some(({ problem }) => problem === null))
    return `it restarts only once ${first[0]} is healthy: ${first[1].problem}`;
  const updated = others.find(([, { isOutdated }]) => !isOutdated);
  if (updated !== undefined && all.every(({ bootKey }) => bootKey === null))
    return `it restarts only once a member responds, such as ${updated[0]}, which is up to date: ${updated[1].problem}`;
  if (outageMs >= downAfterMs) return null;
  return `it restarts only once no member has served for ${downAfterMs / 1_000} s: ${first[1].problem}`;
}
