/**
 * Runs slow work that strangers may cause: one piece at a time, in turns.
 *
 * Each address has its turn, and within it one of the names that are requested from there. So a flood only delays
 * requests from the same address for the same name. Among those the newest is next, so that a crowd that came at once
 * does not keep out later requests.
 */
import { overloaded } from "../../runtime/calls/calls.ts";
import { createRoundRobin } from "./roundRobin.ts";

export type Requester = {
  /** The client's network, from `networkOf`. */
  readonly address: string;
  readonly name: string;
  /** Once it is aborted, the work is not done. */
  readonly signal: Pick<AbortSignal, "aborted">;
};

/** @throws by its promise: CallError overloaded; what `work` throws */
export type FairQueue = <Result>(asker: Requester, work: () => Promise<Result>) => Promise<Result>;

type Piece = { readonly begin: () => Promise<void>; readonly refuse: (error: Error) => void };

/** @param waitingMax beyond it, a request from whoever has the most waiting is refused */
export function createFairQueue(waitingMax: number): FairQueue {
  const waiting = createRoundRobin<string, Piece>();
  let isBusy = false;

  async function goOn(): Promise<void> {
    isBusy = true;
    while (waiting.size() > 0) await waiting.next((pieces) => pieces.pop())?.begin();
    isBusy = false;
  }

  return ({ address, name, signal }, work) =>
    new Promise((resolve, reject) => {
      const begin = async (): Promise<void> => {
        if (signal.aborted) reject(overloaded("the request expired in the queue"));
        else await work().then(resolve, reject);
      };
      waiting.add(address, name, { begin, refuse: reject });
      if (waiting.size() > waitingMax) {
        const refusal = overloaded(`${waitingMax} such requests are waiting already`);
        waiting.takeFromGreediest()?.refuse(refusal);
      }
      if (!isBusy) void goOn();
    });
}

/** The client's network: the address, or for IPv6 its first 64 bits, because one client usually has them all. */
export function networkOf(address = ""): string {
  if (!address.includes(":") || address.includes(".")) return address;
  const [head = ""] = address.split("::");
  return head.split(":").slice(0, 4).join(":");
}
