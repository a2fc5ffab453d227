/** A small run, written by hand: the evidence from a correct cluster, which tests then modify. */
import type { Operation } from "../../../../../scripts/lab/chaos/history.ts";
import type { Evidence } from "../../../../../scripts/lab/chaos/judge/evidence.ts";
import type { FaultRecord } from "../../../../../scripts/lab/chaos/nemesis.ts";
import type { LogEntry } from "../../../../../scripts/lab/chaos/observe/logs.ts";

const ms = 1e6;

const operation: Operation = {
  id: 0,
  client: 0,
  kind: "increment",
  by: null,
  key: null,
  invokedNs: 0,
  completedNs: 0,
  outcome: "ok",
  value: null,
  index: null,
  term: 1,
  node: 0,
  askedNs: 0,
  attempts: 1,
  error: null,
};

type Times = readonly [invokedMs: number, completedMs: number];

export function increment(by: number, [from, to]: Times, overrides: Partial<Operation>): Operation {
  const times = { invokedNs: from * ms, askedNs: from * ms, completedNs: to * ms };
  return { ...operation, id: by, by, key: `key-${by}`, ...times, ...overrides };
}

export function read(id: number, [from, to]: Times, overrides: Partial<Operation>): Operation {
  const times = { invokedNs: from * ms, askedNs: from * ms, completedNs: to * ms };
  return { ...operation, id, kind: "read", ...times, ...overrides };
}

export function entry(index: number, overrides: Partial<LogEntry>): LogEntry {
  const kind = overrides.count === undefined ? "mark" : "command";
  return { index, term: 1, kind, hash: `hash-${index}`, count: null, ...overrides };
}

export function faultRecord(overrides: Partial<FaultRecord>): FaultRecord {
  return {
    number: 1,
    name: "kill",
    target: "leader",
    position: 0,
    plannedMs: 0,
    startedNs: 0,
    healNs: 0,
    healedNs: 0,
    wellNs: 0,
    affected: [],
    writesGoOn: false,
    detail: null,
    skipped: null,
    unhealed: null,
    ...overrides,
  };
}

const checkpoint = { index: 4, logRoot: "0x11", stateHash: "0x22" };
const final = { appliedIndex: 6, value: 35, checkpoint };

/** Increments by 2, by 3 (as entry 4, and again as entry 5 after a retry) and by 30, with reads between them. */
export const validEvidence: Evidence = {
  operations: [
    increment(2, [0, 10], { value: 2, index: 3 }),
    read(1_001, [12, 14], { value: 2, index: 3 }),
    increment(3, [15, 40], { value: 5, index: 4, attempts: 2, node: 1 }),
    increment(30, [20, 90], { outcome: "unknown", error: "client.timeout" }),
    read(1_002, [95, 99], { value: 35, index: 6 }),
    read(1_003, [95, 99], { kind: "local-read", value: 5, index: 5, node: 2 }),
    increment(7, [50, 60], { outcome: "failed", error: "leader.unknown" }),
  ],
  store: {
    prefix: "",
    operations: [],
    refused: new Set(),
    leases: [],
    observed: new Map(),
    violations: [],
    exposedKeys: null,
    watchGap: null,
  },
  longReads: [],
  readsAfterPuts: [],
  tenures: [],
  flags: [],
  deployment: null,
  chain: null,
  jobs: { checks: [], records: {} },
  strikes: [],
  entries: [
    entry(1, { kind: "term-start" }),
    entry(2, {}),
    entry(3, { count: 2 }),
    entry(4, { count: 5 }),
    entry(5, { count: null }),
    entry(6, { count: 35 }),
  ],
  conflicts: [],
  unread: [],
  elections: [
    { node: "node1", boot: "17", term: 1 },
    { node: "node2", boot: "18", term: 2 },
  ],
  endings: [{ node: "node3", exitCode: 75, why: "another boot of this member rejoined" }],
  mandates: [1, 2],
  finals: ["node1", "node2", "node3"].map((node) => ({ node, ...final })),
  stuck: null,
  processor: [],
};

/** The same evidence with one operation changed. */
export function withOperation(id: number, overrides: Partial<Operation>): Evidence {
  const operations = validEvidence.operations.map((each) =>
    each.id === id ? { ...each, ...overrides } : each,
  );
  return { ...validEvidence, operations };
}

export function withEntry(index: number, overrides: Partial<LogEntry>): Evidence {
  const entries = validEvidence.entries.map((each) =>
    each.index === index ? { ...each, ...overrides } : each,
  );
  return { ...validEvidence, entries };
}
