import { expect, test } from "vitest";
import { type Mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import { createVersionRaiser } from "../../../../node/src/runtime/state/clusterVersion.ts";
import {
  encodeRaiseVersion,
  readClusterVersion,
} from "../../../../node/src/stateMachine/clusterVersion.ts";
import { createLookup } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { createStateMachine } from "../../../../node/src/stateMachine/stateMachine.ts";
import { payloadOf, storeOptions } from "../../../support/raising.ts";
import { a, b, c } from "../../consensus/boots.ts";
import {
  hear,
  registered,
  reportOf,
  rosterOfBoots,
  takeAll,
  viewOf,
} from "../../consensus/support.ts";

const leading = { ...a, term: term(1), mandate: 1 as Mandate, isSelf: true };

test("5.10 the cluster version is raised once every member reports support for the next one", () => {
  const machine = createStateMachine(storeOptions);
  const asked: Uint8Array[] = [];
  let nowMs = 0;
  let replica = registered(a, viewOf(rosterOfBoots([a, b, c]), 1, a), [b, c]);
  const raiser = createVersionRaiser({
    replica: () => replica,
    replicated: () => ({
      read: (read) =>
        read(machine.store(), machine.committed(), createLookup(machine.store(), 1e9)),
    }),
    nowMs: () => nowMs,
    propose: (request) => void asked.push(request),
  });
  const hearVersion = (from: typeof b, clusterVersionMax: number) => {
    replica = takeAll(replica, [hear(from, reportOf(1, { clusterVersionMax }))]).replica;
    nowMs += 2_000;
    raiser.sweep(leading);
  };
  hearVersion(b, 2);
  hearVersion(c, 1);
  expect(asked).toEqual([]);
  const disconnected = takeAll(replica, [{ kind: "disconnected", boot: b }]).replica;
  const whole = replica;
  replica = disconnected;
  hearVersion(c, 2);
  expect(asked).toEqual([]);
  replica = whole;
  hearVersion(c, 2);
  raiser.sweep(leading);
  expect(asked).toEqual([encodeRaiseVersion(2)]);

  const place = { index: 1, term: term(1), timeMs: 0 };
  const payload = payloadOf(machine.propose(asked[0] ?? expect.unreachable(), place));
  machine.apply({ ...place, payload });
  expect(readClusterVersion(machine.store())).toBe(2);
  hearVersion(c, 2);
  raiser.sweep({ ...leading, isSelf: false });
  expect(asked).toHaveLength(1);
});
