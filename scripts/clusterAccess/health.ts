/**
 * Checks whether members are serving. A member that is paused, partitioned or still starting accepts connections too,
 * so connecting is not enough.
 *
 * The result only decides which member is tried first, so the check does not need a trusted certificate.
 */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { describeError } from "../lib/failure.ts";
import { readJson } from "../lib/readJson.ts";
import { get, NotMemberError, parseResponse, type TextResponse } from "./request.ts";
import { anyKey } from "./tls.ts";

/** Time for a member to respond to `GET /health`. */
export const healthTimeoutMs = 3_000;
/** Once one member is known to be healthy, the members before it in the list get this much more time to respond. */
const graceMs = 500;
/** The interval between health checks of a member while a request to it is pending. */
const checkIntervalMs = 2_000;

const problemSchema = z.object({ detail: z.string(), ready: z.boolean().optional() });
/** Members send both fields, and etcd sends `health`. */
const healthySchema = z.union([
  z.object({ health: z.literal("true") }),
  z.object({ ok: z.literal(true) }),
]);

export type HealthOptions = {
  /** If given, only a member with this TLS key counts as healthy. */
  readonly pin?: string | undefined;
  /** Called with a message if the server returns 200, but is not a member. */
  readonly onNotMember?: (message: string) => void;
};

/** @returns why the member is unhealthy; null if it is healthy */
export async function checkHealth(
  member: string,
  { pin = anyKey, onNotMember }: HealthOptions = {},
): Promise<string | null> {
  try {
    const url = new URL(`${member.replace(/\/+$/, "")}/health`);
    const response = await get(url, healthTimeoutMs, { pin });
    if (response.status === 200) parseResponse(url, response.text, healthySchema);
    return readHealth(response);
  } catch (error) {
    if (error instanceof NotMemberError) onNotMember?.(error.message);
    return describeError(error);
  }
}

/** Like `checkHealth`, for the response to `GET /health` of a server that is known to be a member. */
export function readHealth({ status, text }: Pick<TextResponse, "status" | "text">): string | null {
  if (status === 200) return null;
  const problem = readJson(text, problemSchema);
  if (!problem.ok) return `status ${status}`;
  // A member whose daemon keeps failing still serves requests.
  return problem.value.ready === true ? null : printable(problem.value.detail.slice(0, 200));
}

/**
 * Moves the first healthy member to the front, and the members before it to the end. Keeps the order if no member is
 * healthy.
 */
export async function orderByHealth(
  members: readonly string[],
  options: HealthOptions = {},
): Promise<readonly string[]> {
  if (members.length < 2) return members;
  const checks = members.map(async (member) => (await checkHealth(member, options)) === null);
  if (!(await isAnyTrue(checks))) return members;
  const graceExpired = pause(graceMs, false, { ref: false });
  for (const [index, check] of checks.entries()) {
    if (await Promise.race([check, graceExpired]))
      return [...members.slice(index), ...members.slice(0, index)];
  }
  return members;
}

export type HealthWatch = {
  /** Aborts once the member is unhealthy while another one is healthy. */
  readonly signal: AbortSignal;
  stop(): void;
};

/**
 * Monitors a member during a request or stream that has no timeout of its own. A short request finishes before the
 * first check.
 */
export function watchHealth(member: string, members: readonly string[]): HealthWatch {
  const otherMembers = members.filter((other) => other !== member);
  const unhealthy = new AbortController();
  let isStopped = otherMembers.length === 0;
  let timer = isStopped ? undefined : setTimeout(check, checkIntervalMs).unref();

  async function check(): Promise<void> {
    // Check the other members first, because after an election this member may have recovered at the same time as they
    // did.
    const isAnotherHealthy = await isAnyTrue(
      otherMembers.map(async (other) => (await checkHealth(other)) === null),
    );
    const reason = isAnotherHealthy && !isStopped ? await checkHealth(member) : null;
    if (isStopped) return;
    if (reason === null) timer = setTimeout(check, checkIntervalMs).unref();
    else unhealthy.abort(new Error(`it is unhealthy: ${reason}`));
  }

  return {
    signal: unhealthy.signal,
    stop() {
      isStopped = true;
      clearTimeout(timer);
    },
  };
}

/** Resolves to true as soon as any check is true, and to false once all checks are false. */
function isAnyTrue(checks: readonly Promise<boolean>[]): Promise<boolean> {
  return new Promise((resolve) => {
    for (const check of checks) void check.then((isTrue) => isTrue && resolve(true));
    void Promise.all(checks).then((results) => resolve(results.includes(true)));
  });
}
