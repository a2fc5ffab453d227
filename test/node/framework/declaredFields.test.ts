import { expect, test } from "vitest";
import { term } from "../../../node/src/consensus/state/ids.ts";
import {
  createHandlers,
  readResult,
  toCallCommand,
  toRequest,
} from "../../../node/src/framework/command.ts";
import { findDropped } from "../../../node/src/framework/declaredFields.ts";
import type { Duty } from "../../../node/src/framework/duties.ts";
import { service, z } from "../../../node/src/framework/service.ts";
import { requireDutyFits } from "../../../node/src/framework/versions.ts";
import { loneHost } from "../../support/loneStore.ts";
import { createCurrentMachine, requirePayload, storeOptions } from "../../support/storeCommands.ts";
import { createHall, createMixedMembers } from "./mixedMembers.ts";

const seat = z.object({ guest: z.string() });
const paidSeat = seat.extend({ isPaid: z.boolean().default(false) });
const [first, second] = [createHall(seat), createHall(paidSeat)];
const put = "PUT /seats/:id";
const rename = "POST /seats/:id/rename";

test("a leader refuses a request with a field that only another member declares", () => {
  const cluster = createMixedMembers(first);
  cluster.restart(1, second);
  expect(cluster.call(put, "a1", { guest: "Ada", isPaid: true })).toMatchObject({
    status: 409,
    code: "members.behind",
    members: ["node2"],
  });
  expect(cluster.call(put, "a1", { guest: "Ada", is_paid: true }).status).toBe(409);
  expect(cluster.call(put, "a1", { guest: "Ada", stray: 1 }).status).toBe(204);
});

test("a leader refuses any undeclared field while a member's formats have not arrived", () => {
  const listOtherMembers = () => [{ name: "node2", check: () => null, formats: null }];
  const handlers = createHandlers([first], { ...loneHost, listOtherMembers });
  const machine = createCurrentMachine({ ...storeOptions, handlers });
  const statuses = [{ guest: "Ada", isPaid: true }, { guest: "Ada" }].map((body, index) => {
    const position = { index: index + 1, term: term(1), timeMs: 0 };
    const command = toCallCommand(put, { params: { id: "a1" }, query: null, body });
    const request = toRequest(first, command, { caller: null, idempotencyKey: null });
    const outcome = machine.apply({
      ...position,
      payload: requirePayload(machine.propose(request, position)),
    });
    return outcome?.kind === "applied" && readResult(outcome.result).status;
  });
  expect(statuses).toEqual([409, 204]);
});

test("after going back, a row with the later field can be read and deleted, but not replaced", () => {
  const cluster = createMixedMembers(first);
  cluster.call(put, "a1", { guest: "Ada" });
  cluster.rollOut(second);
  for (const id of ["b2", "c3"]) cluster.call(put, id, { guest: "Bob", isPaid: true });
  cluster.rollOut(first);
  const refusal = {
    status: 409,
    code: "field.undeclared",
    detail: expect.stringContaining('"isPaid"'),
  };
  expect(cluster.call(rename, "b2")).toMatchObject(refusal);
  expect(cluster.call(put, "b2", { guest: "Cy" })).toMatchObject(refusal);
  expect(cluster.call(put, "d4", { guest: "Di", isPaid: true })).toMatchObject(refusal);
  expect(cluster.call(rename, "a1").status).toBe(204);
  cluster.call("DELETE /seats/:id", "c3");
  cluster.call(put, "c3", { guest: "Cy" });
  cluster.rollOut(second);
  expect(cluster.list()).toEqual({
    a1: { guest: "renamed", isPaid: false },
    b2: { guest: "Bob", isPaid: true },
    c3: { guest: "Cy", isPaid: false },
  });
});

test("an upgrade may drop a field only from a row that the schema rejects", () => {
  const upgrade = (row: unknown) => ({ guest: String(Object(row).name) });
  const renaming = createHall(seat, { upgrade });
  const cluster = createMixedMembers(createHall(z.object({ name: z.string() })));
  cluster.call(put, "a1", { name: "Ada" });
  cluster.rollOut(createHall(paidSeat, { upgrade }));
  cluster.call(put, "b2", { guest: "Bob", isPaid: true });
  cluster.rollOut(renaming);
  expect(["a1", "b2"].map((id) => cluster.call(rename, id).status)).toEqual([204, 409]);
});

test("a timer does not run with an input that has a field of another version", () => {
  function declare(input: z.ZodType) {
    const hall = service("hall", {});
    hall.timer("close", input, () => undefined);
    return hall;
  }
  const cluster = createMixedMembers(declare(paidSeat));
  const check = (input: object) => () =>
    requireDutyFits(declare(seat), { kind: "timer", name: "close", input } as Duty, cluster.read());
  expect(check({ guest: "Ada", isPaid: true })).toThrow('the timer close has the field "isPaid"');
  expect(check({ guest: "Ada" })).not.toThrow();
});

const paid = { guest: "Ada", isPaid: true };
const tree: z.ZodType = z.object({ guest: z.string(), next: z.lazy(() => tree).optional() });
const variants = z.union([seat.extend({ kind: z.literal("free") }), paidSeat]);

test.each<[string, z.ZodType | undefined, unknown, boolean]>([
  ["a missing schema", undefined, paid, true],
  ["a strict object", z.strictObject(seat.shape), paid, true],
  [
    "an object in a list in a record",
    z.record(z.string(), z.array(seat.nullable())),
    { a: [null, paid] },
    true,
  ],
  ["a recursive object", tree, { guest: "Bob", next: paid }, true],
  ["an object in a tuple", z.tuple([paidSeat, seat]), [paid, paid], true],
  ["the option of a union that lacks it", variants, { ...paid, kind: "free" }, true],
  ["the option of a union that has it", variants, paid, false],
  ["an intersection", seat.and(paidSeat), paid, false],
  ["a loose object", z.looseObject(seat.shape), paid, false],
  ["a record", z.record(z.string(), z.unknown()), paid, false],
  ["a transformed object", paidSeat.transform(({ guest }) => ({ guest })), paid, false],
])("findDropped knows whether %s drops the field", (_, schema, value, isDropped) => {
  expect(findDropped(schema, value, new Set(["is_paid"]))).toBe(isDropped ? "isPaid" : null);
});
