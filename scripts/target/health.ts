/**
 * Checks whether members serve. One that is paused, cut off or still starting accepts connections all the same.
 *
 * A result only decides which member is tried first, so it needs no trusted certificate.
 */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { describeError } from "../lib/failure.ts";
import { readJson } from "../lib/readJson.ts";
import { get, type TextResponse } from "./request.ts";

/** Time for a member to respond to `GET /health`. */
export const healthMsMax = 3_000;
/** Once a member is known to be healthy, those before it in the list get this long to respond too. */
const graceMs = 500;
/** Pause between the checks of a member that a request waits for. */
const checkEveryMs = 2_000;

const problemSchema = z.object({ detail: z.string() });

/** @returns why the member is unhealthy; null if it is healthy */
export function checkHealth(member: string): Promise<string | null> {
  const url = `${member.replace(/\/+$/, "")}/health`;
  return get(url, healthMsMax).then(readHealth, describeError);
}

/** Like `checkHealth`, for a response to `GET /health`. */
export function readHealth({ status, text }: Pick<TextResponse, "status" | "text">): string | null {
  if (status === 200) return null;
  const problem = readJson(text, problemSchema);
  return problem.ok ? printable(problem.value.detail.slice(0, 200)) : `status ${status}`;
}

/** Moves the first healthy member to the front, and those before it to the end. Keeps the order if none is healthy. */
export async function orderByHealth(members: readonly string[]): Promise<readonly string[]> {
  if (members.length < 2) return members;
  const checks = members.map(async (member) => (await checkHealth(member)) === null);
  if (!(await isAny(checks))) return members;
  const late = pause(graceMs, false, { ref: false });
  for (const [at, check] of checks.entries()) {
    if (await Promise.race([check, late])) return [...members.slice(at), ...members.slice(0, at)];
  }
  return members;
}

export type HealthWatch = {
  /** Aborts once the member is unhealthy while another one is healthy. */
  readonly signal: AbortSignal;
  stop(): void;
};

/** For a request or a stream without a time limit of its own. A short one ends before the first check. */
export function watchHealth(member: string, members: readonly string[]): HealthWatch {
  const others = members.filter((other) => other !== member);
  const unhealthy = new AbortController();
  let isStopped = others.length === 0;
  let timer = isStopped ? undefined : setTimeout(check, checkEveryMs).unref();

  async function check(): Promise<void> {
    // The others come first: after an election, this member may have recovered together with them.
    const hasOther = await isAny(others.map(async (other) => (await checkHealth(other)) === null));
    const reason = hasOther && !isStopped ? await checkHealth(member) : null;
    if (isStopped) return;
    if (reason === null) timer = setTimeout(check, checkEveryMs).unref();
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

/** Resolves as soon as one is true. */
function isAny(checks: readonly Promise<boolean>[]): Promise<boolean> {
  return new Promise((resolve) => {
    for (const check of checks) void check.then((isTrue) => isTrue && resolve(true));
    void Promise.all(checks).then((results) => resolve(results.includes(true)));
  });
}
