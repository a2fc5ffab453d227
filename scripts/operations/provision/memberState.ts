/** What a member reports about itself. It only paces a rollout: `verify` decides afterwards whether it was true. */
import { z } from "zod";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { address } from "../deploy/deployment.ts";
import { createNodeClient } from "../verify/node.ts";

export type MemberState = {
  readonly wallet: z.infer<typeof address> | null;
  /** Differs for each process; null if the member does not respond. */
  readonly bootKey: string | null;
  readonly isLeader: boolean;
  /** Why the member does not serve, or why the others cannot rely on its disk yet; null if all is well. */
  readonly problem: string | null;
};

const responseTimeoutMs = 10_000;
const statusSchema = z.object({
  node: z.object({ wallet: address.nullable(), bootKey: z.string().regex(/^\w+$/) }),
  role: z.string(),
});
const healthSchema = z.object({
  files: z.object({ ok: z.boolean(), reason: z.string().default("") }).nullish(),
});

/** @param url null if the member's CVM has not booted yet */
export async function fetchMemberState(url: string | null): Promise<MemberState> {
  const silent = { wallet: null, bootKey: null, isLeader: false };
  if (url === null) return { ...silent, problem: "its CVM boots" };
  const client = createNodeClient(url, responseTimeoutMs);
  const status = await client.fetchJson(statusSchema, "/status");
  if (status.kind === "none")
    return { ...silent, problem: `${url} does not respond: ${status.reason}` };
  const { node, role } = status.value;
  const health = await client.fetchJson(healthSchema, "/health?verbose");
  const files = health.kind === "answer" ? health.value.files : null;
  const problem =
    health.kind === "none" ? health.reason : files?.ok === false ? files.reason : null;
  return { ...node, isLeader: role === "leader", problem };
}

/**
 * A healthy member may restart only while all others are healthy. One that is not healthy adds no fault by restarting
 * if a quorum serves without it. The same holds if nobody serves and all respond, because a cold start then has them all.
 *
 * @param states by the members' names
 * @returns null if `member` may restart now
 */
export function findRestartObstacle(
  member: string,
  states: ReadonlyMap<string, Pick<MemberState, "problem" | "bootKey">>,
): string | null {
  const others = [...states].filter(([name]) => name !== member);
  const unhealthy = others.filter(([, { problem }]) => problem !== null);
  const [first] = unhealthy;
  if (first === undefined) return null;
  const hasQuorum = others.length - unhealthy.length >= quorumSize(states.size);
  const isStandstill = others.every(
    ([, { problem, bootKey }]) => problem !== null && bootKey !== null,
  );
  if (states.get(member)?.problem !== null && (hasQuorum || isStandstill)) return null;
  return `it restarts only once ${first[0]} is healthy: ${first[1].problem}`;
}
