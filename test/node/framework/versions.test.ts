/** Draws versions of a service, and replaces its members with them in any order while clients write. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type AnyService, z } from "../../../node/src/framework/service.ts";
import { readWholeNumber } from "../../support/seed.ts";
import { createHall, createMixedMembers, type MixedMembers } from "./mixedMembers.ts";

type Row = Record<string, unknown>;
type Version = { readonly fields: readonly string[]; readonly service: AnyService };

/** The first two are fields of the row, and the others are fields of the object in its list `extras`. */
const names = ["isPaid", "note", "meal", "price"];
const places = [{}, { private: true }, { key: "elsewhere" }];

function createVersion(fields: readonly string[], place: number, hasDefaults: boolean): Version {
  const schema = hasDefaults ? z.int().default(0) : z.int().optional();
  const toShape = (own: readonly string[]) =>
    Object.fromEntries(own.filter((name) => fields.includes(name)).map((name) => [name, schema]));
  const row = z.object({
    guest: z.string(),
    ...toShape(names.slice(0, 2)),
    extras: z.array(z.object(toShape(names.slice(2)))),
  });
  return { fields, service: createHall(row, places[place]) };
}

const pick = (row: Row, isWanted: (name: string) => boolean) =>
  Object.fromEntries(Object.entries(row).filter(([name]) => isWanted(name)));

function toBody(flat: Row): Row {
  const isExtra = (name: string) => names.indexOf(name) >= 2;
  return { ...pick(flat, (name) => !isExtra(name)), extras: [pick(flat, isExtra)] };
}

const index = fc.integer({ min: 0, max: 2 });
const drawVersion = fc.tuple(
  fc.subarray(names),
  fc.constantFrom(0, 0, 0, 0, 1, 1, 2),
  fc.boolean(),
);
const drawStep = fc.record({
  kind: fc.constantFrom(
    "put",
    "put",
    "put",
    "rename",
    "rename",
    "delete",
    "restart",
    "rollOut",
    "elect",
    "move",
  ),
  member: index,
  version: index,
  id: fc.constantFrom("a", "b"),
  fields: fc.subarray(names),
  flag: fc.boolean(),
});
type Step = typeof drawStep extends fc.Arbitrary<infer Drawn> ? Drawn : never;

/** @param acknowledged by row, the fields that must come back */
function requireAcknowledged(
  cluster: MixedMembers,
  member: number,
  { fields }: Version,
  acknowledged: ReadonlyMap<string, Row>,
): boolean {
  const rows = cluster.list(member);
  if (typeof rows === "string") return false;
  expect(Object.keys(rows).sort()).toEqual([...acknowledged.keys()].sort());
  for (const [id, row] of acknowledged)
    expect(rows[id]).toMatchObject(
      toBody(pick(row, (name) => name === "guest" || fields.includes(name))),
    );
  return true;
}

function runSteps(versions: readonly Version[], steps: readonly Step[]): number {
  const [first = expect.unreachable()] = versions;
  const cluster = createMixedMembers(first.service);
  const getVersion = (member?: number) =>
    versions.find(({ service }) => service === cluster.getMember(member).version) ??
    expect.unreachable();
  const acknowledged = new Map<string, Row>();
  /** What each call in the queue of a private service changes, if it succeeds. */
  const queued: (() => void)[] = [];
  let successCount = 0;

  function settle(): void {
    for (const result of cluster.runQueued()) {
      const apply = queued.shift();
      if (result === "204") apply?.();
    }
  }

  function call(route: string, id: string, body: unknown, apply: () => void): void {
    if (queued.length > 0) return;
    const { status } = cluster.call(route, id, body);
    expect(status).not.toBe(500);
    if (status === 202) queued.push(apply);
    if (status === 204) apply();
    if (status === 204) successCount += 1;
  }

  for (const [nth, { kind, member, version, id, fields, flag }] of steps.entries()) {
    const { service } = versions[version] ?? first;
    if (kind === "put") {
      const accepted = fields.filter((name) => getVersion(member).fields.includes(name));
      const sent = {
        guest: `guest ${nth}`,
        ...Object.fromEntries(accepted.map((name) => [name, nth + 1])),
      };
      call("PUT /seats/:id", id, toBody(sent), () => {
        // Only a version that knows a field can remove it on purpose.
        const isUnknown = (name: string) => !getVersion().fields.includes(name);
        acknowledged.set(id, { ...pick(acknowledged.get(id) ?? {}, isUnknown), ...sent });
      });
    } else if (kind === "rename")
      call("POST /seats/:id/rename", id, undefined, () =>
        acknowledged.set(id, { ...acknowledged.get(id), guest: "renamed" }),
      );
    else if (kind === "delete")
      call("DELETE /seats/:id", id, undefined, () => acknowledged.delete(id));
    else if (kind === "restart") cluster.restart(member, service);
    else if (kind === "rollOut") cluster.rollOut(service);
    else if (kind === "elect") cluster.elect(member, flag);
    else if (flag) cluster.finishMove();
    else cluster.moveOnce(member === 0);
    settle();
    requireAcknowledged(cluster, member, getVersion(member), acknowledged);
  }
  const isServed = places.map((_, place) => {
    const complete = createVersion(names, place, false);
    cluster.rollOut(complete.service);
    cluster.finishMove();
    return requireAcknowledged(cluster, 0, complete, acknowledged);
  });
  expect(isServed).toContain(true);
  return successCount;
}

test("every acknowledged field comes back, whichever versions the members run", async () => {
  const numRuns = 60 * readWholeNumber("FUZZ_RUNS", 1);
  let successCount = 0;
  const property = fc.property(
    fc.tuple(drawVersion, drawVersion, drawVersion),
    fc.array(drawStep, { maxLength: 30, size: "max" }),
    (drawn, steps) => {
      successCount += runSteps(
        drawn.map((each) => createVersion(...each)),
        steps,
      );
    },
  );
  await fc.assert(property, { numRuns });
  expect(successCount).toBeGreaterThan(numRuns);
});
