/** Faults that clients cause by sending the most expensive requests that the limits allow. */
import { largestCalls } from "../../largestCalls/all.ts";
import { type LargeCall, send } from "../../largestCalls/call.ts";
import { always, type Fault, type FaultContext } from "./fault.ts";

const concurrentCalls = 8;

const largeCalls: Fault = {
  name: "large-calls",
  description: "clients send the leader the largest calls that the limits allow, eight at once",
  needs: [],
  nodesMin: 1,
  targets: ["leader"],
  holdMs: [3_000, 6_000],
  writesContinue: always,
  async inject(context) {
    const { nodes, sidecars } = context.testCluster;
    // A sidecar spreads the calls over all members.
    const { url = "" } = sidecars[0] ?? nodes[context.target - 1] ?? {};
    // Use only calls that change nothing, because the rest would delete keys that the clients check.
    const calls = (await largestCalls(url)).flat().filter(({ changesNothing }) => changesNothing);
    const stopController = new AbortController();
    const sending = keepSending(context, url, calls, stopController.signal);
    return {
      affected: [],
      async heal() {
        stopController.abort();
        await sending;
      },
    };
  },
};

async function keepSending(
  { random }: FaultContext,
  url: string,
  calls: readonly LargeCall[],
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const call = random.pick(calls);
    const body = call.body();
    await Promise.all(Array.from({ length: concurrentCalls }, () => send(url, call, body)));
  }
}

const compaction: Fault = {
  name: "compaction",
  description: "the store is compacted past the revision at which clients are reading many keys",
  needs: [],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [3_000, 6_000],
  writesContinue: always,
  async inject({ longReads, random }) {
    const stopController = new AbortController();
    const reading = longReads.run(random, stopController.signal);
    return {
      affected: [],
      async heal() {
        stopController.abort();
        await reading;
      },
    };
  },
};

export const loadFaults: readonly Fault[] = [largeCalls, compaction];
