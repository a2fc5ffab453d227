/**
 * Acts as the clients after the leader has failed: keeps trying all members, and reports when requests succeed again.
 */
import { setTimeout as delay } from "node:timers/promises";
import { type BenchSystem, fetchJson, send } from "../subject.ts";

/** A light load: one write per interval, to the members in turn. */
const writeIntervalMs = 5;
/** Limits how many requests pile up at unresponsive members, especially the faulty member. */
const responseTimeoutMs = 2_000;
const timeoutMs = 60_000;

/**
 * Sends writes to all members in turn, including the faulty one.
 *
 * @returns when the first write was acknowledged, on the clock of `performance.now()`
 * @throws Error on timeout, or if the faulty member acknowledges a write, which it cannot have committed alone
 */
export function waitForAcknowledgement(system: BenchSystem, faulty: number): Promise<number> {
  const abortController = new AbortController();
  let attempt = 0;
  return new Promise<number>((resolve, reject) => {
    const finish = (settle: () => void) => {
      clearInterval(timer);
      clearTimeout(deadline);
      settle();
      abortController.abort();
    };
    const onAcknowledged = (position: number) => {
      const atMs = performance.now();
      if (position !== faulty) return finish(() => resolve(atMs));
      const { name } = system.members[faulty] ?? { name: "the member" };
      finish(() => reject(new Error(`${name} acknowledged a write although it was cut off`)));
    };
    const timer = setInterval(() => {
      const position = attempt++ % system.members.length;
      const signal = AbortSignal.any([
        abortController.signal,
        AbortSignal.timeout(responseTimeoutMs),
      ]);
      void send(system.write(position), signal).then((acknowledged) => {
        if (acknowledged) onAcknowledged(position);
      });
    }, writeIntervalMs);
    const deadline = setTimeout(
      () => finish(() => reject(new Error(`${system.name}: no write in ${timeoutMs} ms`))),
      timeoutMs,
    );
  });
}

/**
 * Sends one more write, to a healthy member.
 *
 * @returns the write's position in the history
 * @throws Error on timeout
 */
export async function writeNewest(system: BenchSystem, faulty: number): Promise<number> {
  const healthyPositions = system.members
    .map((_, position) => position)
    .filter((each) => each !== faulty);
  const deadlineMs = performance.now() + timeoutMs;
  for (let attempt = 0; performance.now() < deadlineMs; attempt++) {
    const target = system.write(healthyPositions[attempt % healthyPositions.length] ?? 0);
    const response = await fetchJson(target, AbortSignal.timeout(responseTimeoutMs));
    if (response !== null) return system.writePosition(response);
    await delay(writeIntervalMs);
  }
  throw new Error(`${system.name}: the other members acknowledged no write in ${timeoutMs} ms`);
}

/**
 * Resolves once a local read at the member shows the write whose position in the history is `newest`.
 *
 * @throws Error on timeout
 */
export async function waitUntilVisible(
  system: BenchSystem,
  { position, newest }: { readonly position: number; readonly newest: number },
): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  while (performance.now() < deadlineMs) {
    const target = system.localRead(position);
    const response = await fetchJson(target, AbortSignal.timeout(responseTimeoutMs));
    if (response !== null && system.visiblePosition(response) >= newest) return;
    await delay(writeIntervalMs);
  }
  const { name } = system.members[position] ?? { name: system.name };
  throw new Error(`${name} does not show the newest write after ${timeoutMs} ms`);
}
