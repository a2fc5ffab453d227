/** Calls that this node has forwarded to the leader, and that wait for its response. */
import type { BootKey } from "../../consensus/state/ids.ts";
import { type Call, CallError } from "./calls.ts";
import type { ServingLeader } from "./currentLeader.ts";

export type ForwardedCalls = {
  /**
   * Settles like `response`, which was requested from that leader.
   *
   * Rejects with CallError leader.lost when another boot becomes leader meanwhile.
   */
  track<T>(leader: BootKey, response: Promise<T>): Promise<T>;
  /** Ends calls that wait for a replaced leader. Otherwise they would wait for the full timeout. */
  sweep(serving: ServingLeader | null): void;
};

/**
 * Minimum wait before a call to a replaced leader is rejected. When a running leader hands over, calls get their
 * responses much sooner.
 */
const replacedMsMin = 500;

export function createForwardedCalls(nowMs: () => number): ForwardedCalls {
  let lastId = 0;
  const waiting = new Map<number, Call<never> & { readonly leader: BootKey }>();
  return {
    track(leader, response) {
      lastId += 1;
      const id = lastId;
      return new Promise((resolve, reject) => {
        waiting.set(id, { leader, sinceMs: nowMs(), resolve, reject });
        // `finally` would cost every call three more promises.
        const forget = () => waiting.delete(id);
        response.then(resolve, reject).then(forget);
      });
    },
    sweep(serving) {
      if (serving === null) return;
      for (const [id, { leader, sinceMs, reject }] of waiting) {
        if (nowMs() - sinceMs < replacedMsMin) return;
        if (leader === serving.bootKey) continue;
        waiting.delete(id);
        reject(
          new CallError({ code: "leader.lost" }, "another leader took over before the response"),
        );
      }
    },
  };
}
