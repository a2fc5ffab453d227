import { expect, test } from "vitest";
import { term } from "../../../node/src/consensus/state/ids.ts";
import { createHandlers, toCallCommand, toRequest } from "../../../node/src/framework/command.ts";
import { protectServices } from "../../../node/src/framework/protection.ts";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { create } from "../../../node/src/stateMachine/etcd/message.ts";
import {
  deleteRangeRequest,
  putRequest,
  type RequestOp,
  requestOp,
  txnRequest,
} from "../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { encodeRequest } from "../../../node/src/stateMachine/request.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { createCurrentMachine, storeOptions } from "../../support/storeCommands.ts";

const bank = service("bank", {
  paid: table(z.number()),
  notes: table(z.string(), { guarded: false }),
}).command("POST /paid/:to", ({ paid, params }) => paid.set(params.to, 5));

const machine = createCurrentMachine({
  ...storeOptions,
  ...protectServices([bank]),
  handlers: createHandlers([bank], {
    leader: () => null,
    cluster: () => ({ chainId: 1, contract: "0x", members: [], departing: [], slots: {} }),
    nowMs: () => 0,
    runInServiceScope: (_of, run) => run(),
    onFailure: () => undefined,
    onDuration: () => undefined,
  }),
});
let index = 0;

function proposeAndApply(request: Uint8Array): unknown {
  index += 1;
  const position = { index, term: term(1), timeMs: 0 };
  const proposed = machine.propose(request, position);
  if (proposed.payload === null) return "reason" in proposed.fault && proposed.fault.reason;
  machine.apply({ ...position, payload: proposed.payload });
  return null;
}

function runEtcdOperation(operation: Partial<RequestOp>): unknown {
  const request = create(txnRequest, { success: [create(requestOp, operation)] });
  const command = Buffer.from(encode(txnRequest, request)).toString("latin1");
  return proposeAndApply(
    encodeRequest({ caller: null, service: "etcd/txn", idempotencyKey: null, command }),
  );
}
const put = (key: string) =>
  runEtcdOperation({ request_put: create(putRequest, { key: toBytes(key) }) });
const deleteFrom = (key: string, end: string) => {
  const range = { key: toBytes(key), range_end: toBytes(end) };
  return runEtcdOperation({ request_delete_range: create(deleteRangeRequest, range) });
};

test("a table can be written only by its service, unless it is declared unguarded", () => {
  const command = toCallCommand("POST /paid/:to", {
    params: { to: "ann" },
    query: null,
    body: undefined,
  });
  const by = { caller: null, idempotencyKey: null };
  expect(proposeAndApply(encodeRequest(toRequest(bank, command, by)))).toBeNull();
  const denied = "etcdserver: permission denied: this key is written by its service alone";
  expect(put("dstack-cluster/bank/paid/bob")).toBe(denied);
  expect(deleteFrom("dstack-cluster/", "e")).toBe(denied);
  expect(put("dstack-cluster/bank/notes/bob")).toBeNull();
  expect(deleteFrom("dstack-cluster/bank/notes/", "dstack-cluster/bank/notes0")).toBeNull();
  expect(deleteFrom("\0", "\0")).toBeNull();
  // The row is still there, or this would delete nothing and pass.
  expect(deleteFrom("dstack-cluster/", "e")).toBe(denied);
});
