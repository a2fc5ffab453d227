/**
 * Keeps a site's streams from taking all of a browser's connections to a member.
 *
 * The gateway has only HTTP/1.1, so all tabs share six connections to each host, and a seventh request would wait for
 * good. So a stream needs one of four Web Locks for its host, which leaves two connections for calls. If none is free,
 * it waits a second and steals one. The watch that loses its stream resumes at the next member. So the watches spread
 * over the members, and take turns only if all members are full.
 */
import { pause } from "./timeout.ts";

const slotCount = 4;
const turnMs = 1_000;

/** Resolves once the stream has a slot. It keeps the slot until `ended` aborts, or until `onStolen` is called. */
export async function takeStreamSlot(
  url: string,
  ended: AbortSignal,
  onStolen: () => void,
): Promise<void> {
  const released = new Promise((resolve) => ended.addEventListener("abort", resolve));
  const take = (slot: number, options: { ifAvailable: true } | { steal: true }) =>
    new Promise<boolean>((resolve) => {
      const hold = (lock: unknown) => {
        resolve(lock !== null);
        return lock === null || ended.aborted ? null : released;
      };
      navigator.locks
        .request(`dstack-cluster ${new URL(url).origin} ${slot}`, options, hold)
        .catch(onStolen);
    });
  for (let slot = 0; slot < slotCount; slot += 1) {
    if (await take(slot, { ifAvailable: true })) return;
  }
  await pause(turnMs, ended);
  await take(Math.floor(Math.random() * slotCount), { steal: true });
}
