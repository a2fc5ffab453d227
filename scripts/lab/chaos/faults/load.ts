/** Faults that clients cause by asking for as much as the limits allow. */
import { largestCalls } from "../../largestCalls/all.ts";
import { type LargeCall, send } from "../../largestCalls/call.ts";
import { always, type Fault, type FaultContext } from "./fault.ts";

const callsAtOnce = 8;

const largeCalls: Fault = {
  name: "large-calls",
  about: "clients send the leader the largest calls that the limits allow, eight at once",
  needs: [],
  nodesMin: 1,
  targets: ["leader"],
  holdMs: [3_000, 6_000],
  writesGoOn: always,
  async inject(stage) {
    const { url = "" } = stage.subject.nodes[stage.target - 1] ?? {};
    // Calls that change something would delete what the clients look for.
    const calls = (await largestCalls(url)).flat().filter(({ changesNothing }) => changesNothing);
    const end = new AbortController();
    const sending = keepSending(stage, url, calls, end.signal);
    return {
      affected: [],
      async heal() {
        end.abort();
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
    await Promise.all(Array.from({ length: callsAtOnce }, () => send(url, call, body)));
  }
}

const compaction: Fault = {
  name: "compaction",
  about: "the store is compacted past the revision at which clients are reading many keys",
  needs: [],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [3_000, 6_000],
  writesGoOn: always,
  async inject({ longReads, random }) {
    const end = new AbortController();
    const reading = longReads.run(random, end.signal);
    return {
      affected: [],
      async heal() {
        end.abort();
        await reading;
      },
    };
  },
};

export const loadFaults: readonly Fault[] = [largeCalls, compaction];
