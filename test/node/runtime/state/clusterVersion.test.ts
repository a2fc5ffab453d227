import { expect, test } from "vitest";
import { type Mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import {
  createVersionRaiser,
  shouldHoldConversion,
} from "../../../../node/src/runtime/state/clusterVersion.ts";
import type { Replicated } from "../../../../node/src/runtime/state/replicated.ts";
import {
  encodeRaiseVersion,
  readClusterVersion,
} from "../../../../node/src/stateMachine/clusterVersion.ts";
import { createLookup } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { createStateMachine } from "../../../../node/src/stateMachine/stateMachine.ts";
import { requirePayload, storeOptions } from "../../../support/storeCommands.ts";
import { a, b, c } from "../../consensus/boots.ts";
import {
  makeReport,
  makeRoster,
  makeView,
  receive,
  registered,
  stepAll,
} from "../../consensus/support.ts";

const leading = { ...a, term: term(1), mandate: 1 as Mandate, isSelf: true };

test("5.10 the cluster version is raised once every member reports support for the next version", () => {
  const machine = createStateMachine(storeOptions);
  const proposals: Uint8Array[] = [];
  let nowMs = 0;
  let replica = registered(a, makeView(makeRoster([a, b, c]), 1, a), [b, c]);
  const raiser = createVersionRaiser({
    replica: () => replica,
    replicated: () => ({
      read: (read) =>
        read(machine.store(), machine.committed(), createLookup(machine.store(), 1e9)),
    }),
    nowMs: () => nowMs,
    propose: (request) => void proposals.push(request),
  });
  const receiveVersion = (from: typeof b, clusterVersionMax: number) => {
    replica = stepAll(replica, [receive(from, makeReport(1, { clusterVersionMax }))]).replica;
    nowMs += 2_000;
    raiser.sweep(leading);
  };
  receiveVersion(b, 2);
  receiveVersion(c, 1);
  expect(proposals).toEqual([]);
  const disconnected = stepAll(replica, [{ kind: "disconnected", boot: b }]).replica;
  const connected = replica;
  replica = disconnected;
  receiveVersion(c, 2);
  expect(proposals).toEqual([]);
  replica = connected;
  receiveVersion(c, 2);
  raiser.sweep(leading);
  expect(proposals).toEqual([encodeRaiseVersion(2)]);

  const position = { index: 1, term: term(1), timeMs: 0 };
  const payload = requirePayload(machine.propose(proposals[0] ?? expect.unreachable(), position));
  machine.apply({ ...position, payload });
  expect(readClusterVersion(machine.store())).toBe(2);
  receiveVersion(c, 2);
  raiser.sweep({ ...leading, isSelf: false });
  expect(proposals).toHaveLength(1);
});

test("the version is raised as soon as the last member reports, although records were just requested", () => {
  const machine = createStateMachine(storeOptions);
  const proposals: Uint8Array[] = [];
  let replica = registered(a, makeView(makeRoster([a, b, c]), 1, a), [b, c]);
  const raiser = createVersionRaiser({
    replica: () => replica,
    replicated: () => ({
      read: (read) =>
        read(machine.store(), machine.committed(), createLookup(machine.store(), 1e9)),
    }),
    lacksRecords: () => true,
    nowMs: () => 0,
    propose: (request) => void proposals.push(request),
  });
  for (const from of [b, c]) {
    replica = stepAll(replica, [receive(from, makeReport(1, { clusterVersionMax: 2 }))]).replica;
    raiser.sweep(leading);
    raiser.sweep(leading);
  }
  expect(proposals).toEqual([encodeRaiseVersion(0), encodeRaiseVersion(2)]);
});

test.each([
  ["fits", { version: 1, memoryBytes: 100, fileBytes: 0 }, 1],
  ["is over the memory quota", { version: 1, memoryBytes: 101, fileBytes: 0 }, 0],
  ["fits once its large values are in files", { version: 1, memoryBytes: 200, fileBytes: 100 }, 1],
  ["is over the disk quota", { version: 1, memoryBytes: 200, fileBytes: 101 }, 0],
  ["is full, but converted already", { version: 3, memoryBytes: 101, fileBytes: 101 }, 1],
])(
  "the version is raised only if the converted store fits: one that %s",
  (_title, { version, memoryBytes, fileBytes }, proposalCount) => {
    const machine = createStateMachine(storeOptions);
    if (version > 1) {
      const position = { index: 1, term: term(1), timeMs: 0 };
      const payload = requirePayload(machine.propose(encodeRaiseVersion(version), position));
      machine.apply({ ...position, payload });
    }
    const makeUsage = (liveBytes: number) => ({
      totalBytes: liveBytes,
      liveBytes,
      quotaBytes: 100,
    });
    const replicated: Pick<Replicated, "read" | "usage"> = {
      read: (read) =>
        read(machine.store(), machine.committed(), createLookup(machine.store(), 1e9)),
      usage: () => ({ memory: makeUsage(memoryBytes), disk: makeUsage(fileBytes) }),
    };
    const alone = registered(a, makeView(makeRoster([a]), 1, a), []);
    const proposals: Uint8Array[] = [];
    createVersionRaiser({
      replica: () => ({ ...alone, setup: { ...alone.setup, clusterVersionMax: 4 } }),
      replicated: () => replicated,
      isConversionHeld: () => shouldHoldConversion(replicated, true),
      nowMs: () => 0,
      propose: (request) => void proposals.push(request),
    }).sweep(leading);
    expect(proposals).toHaveLength(proposalCount);
    // The rest of a new leader's log may make the store too large.
    expect(shouldHoldConversion(replicated, false)).toBe(version === 1);
  },
);
