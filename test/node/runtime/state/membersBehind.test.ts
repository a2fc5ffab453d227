import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { problemResponse } from "../../../../node/src/http/message/problem.ts";
import {
  requireClusterVersion,
  type VersionSources,
} from "../../../../node/src/runtime/state/membersBehind.ts";
import { encodeRaiseVersion } from "../../../../node/src/stateMachine/clusterVersion.ts";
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

test("a feature is refused with the names of the members that are behind, until the cluster has its version", () => {
  const machine = createStateMachine(storeOptions);
  let replica = registered(a, makeView(makeRoster([a, b, c]), 1, a), [b, c]);
  const sources: VersionSources = {
    runner: { replica: () => replica },
    replicated: {
      read: (read) =>
        read(machine.store(), machine.committed(), createLookup(machine.store(), 1e9)),
    },
    names: { forWallet: (wallet) => (wallet === b.member ? "b" : "c") },
  };
  function receiveVersion(from: typeof b, clusterVersionMax: number): void {
    replica = stepAll(replica, [receive(from, makeReport(1, { clusterVersionMax }))]).replica;
  }
  function findProblem(): unknown {
    try {
      requireClusterVersion(sources, 2, "a restore");
      return null;
    } catch (error) {
      return JSON.parse(String(problemResponse(error).body));
    }
  }
  receiveVersion(b, 1);
  receiveVersion(c, 1);
  expect(findProblem()).toMatchObject({
    status: 409,
    code: "members.behind",
    members: ["b", "c"],
    detail: expect.stringContaining("a restore is not supported by b, c"),
  });
  receiveVersion(b, 2);
  receiveVersion(c, 2);
  expect(findProblem()).toMatchObject({ status: 503 });
  replica = stepAll(replica, [{ kind: "disconnected", boot: b }]).replica;
  expect(findProblem()).toMatchObject({ status: 409, members: ["b"] });

  const position = { index: 1, term: term(1), timeMs: 0 };
  const payload = requirePayload(machine.propose(encodeRaiseVersion(2), position));
  machine.apply({ ...position, payload });
  expect(findProblem()).toBeNull();
});
