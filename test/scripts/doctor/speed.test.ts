import { expect, test } from "vitest";
import { diagnoseSpeed, type SpeedReport } from "../../../scripts/doctor/speed.ts";

type Timings = SpeedReport["timings"];

const names = ["node1", "node2", "node3"];
const latency = (medianMs: number, p99Ms = medianMs, count = 100) => ({ count, medianMs, p99Ms });

/** A member's wallet is its name. */
function createMember(name: string, timings: Partial<Timings> = {}) {
  const others = names.filter((other) => other !== name);
  const report: SpeedReport = {
    status: { node: { wallet: name } },
    peers: others.map((wallet) => ({ name: wallet, wallet })),
    timings: {
      isStarting: false,
      disk: null,
      roundTrips: Object.fromEntries(others.map((wallet) => [wallet, latency(1, 900)])),
      stalls: { count: 0, totalMs: 0, longestMs: 0 },
      votedOut: [],
      ...timings,
    },
  };
  return { name, report };
}

const listWarnings = (...members: Parameters<typeof diagnoseSpeed>[0]) =>
  diagnoseSpeed(members)
    .filter(({ result }) => result !== "well")
    .map(({ check, found }) => `${check}: ${found}`);

test("an idle member passes, whatever single round trips took", () => {
  expect(diagnoseSpeed([createMember("node1")])).toEqual([
    {
      check: "node1: speed",
      result: "well",
      found: "no disk writes in the last minute, round trips up to 1.0 ms, no stalls",
    },
  ]);
});

test.each<[Partial<Timings>, string]>([
  [{ disk: latency(200) }, "disk: syncs took 200 ms (median) in the last minute (limit: 100 ms)"],
  [{ disk: latency(2, 1_500) }, "disk: syncs took 1.5 s (p99) in the last minute (limit: 500 ms)"],
  [
    { stalls: { count: 3, totalMs: 1_800, longestMs: 700 } },
    "event loop: stalled for 1.8 s in 3 stalls of up to 700 ms in the last 5 minutes (limit: 1 s)",
  ],
  [
    { votedOut: [{ agoMs: 180_000, stallMs: 0 }] },
    "elections: voted out once in the last hour while it was running, most recently 3 minutes ago (limit: never)",
  ],
])("a warning has the member, the value and the limit, but not during a start", (timings, line) => {
  expect(listWarnings(createMember("node1", timings))).toEqual([`node1: ${line}`]);
  expect(listWarnings(createMember("node1", { ...timings, isStarting: true }))).toEqual([]);
});

test("a single slow write or short stall is not a warning", () => {
  const stalls = { count: 1, totalMs: 400, longestMs: 400 };
  expect(listWarnings(createMember("node1", { disk: latency(900, 900, 1), stalls }))).toEqual([]);
});

test("slow links are reported once, at the member that they have in common", () => {
  const members = [
    createMember("node1", { roundTrips: { node2: latency(401), node3: latency(1) } }),
    createMember("node2", { roundTrips: { node1: latency(402), node3: latency(403) } }),
    createMember("node3", { roundTrips: { node1: latency(1), node2: latency(404) } }),
  ];
  expect(listWarnings(...members)).toEqual([
    "node2: links: round trips take 402 ms to node1 and 403 ms to node3 (limit: 150 ms)",
  ]);
});

test("a refusal for load is a warning, also while the member starts", () => {
  const { name, report } = createMember("node1", { isStarting: true });
  const refusals = [{ cause: "it is full", remedy: "add members", agoMs: 5_000 }];
  expect(listWarnings({ name, report: { ...report, refusals } })).toEqual([
    expect.stringMatching(/^node1: load: refused a client 5 s\w* ago, because it is full$/),
  ]);
});
