import * as fc from "fast-check";
import { expect, test } from "vitest";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

/** `row` is null for a deletion. */
type Change = { readonly id: string; readonly row: number | null };

const id = fc.constantFrom("", "a", "a/b", "b", "é", "z");
const change: fc.Arbitrary<Change> = fc.record({ id, row: fc.option(fc.nat(9)) });
const changes = fc.array(change, { maxLength: 8 });

test("a command reads its own uncommitted writes in the same way as the next command reads them", async () => {
  const seen: unknown[] = [];
  const rows = service("rows", { rows: table(z.int()), other: table(z.int()) });
  rows.command("POST /rows", { body: z.array(z.any()) }, ({ rows, other, body }) => {
    other.set("beside", 1);
    seen.push([...rows.entries()]);
    for (const { id, row } of body as Change[]) {
      if (row === null) seen.push(rows.delete(id));
      else rows.set(id, row);
      seen.push([...rows.entries()], [...rows.entries("a")], rows.get(id));
    }
  });
  await fc.assert(
    fc.property(changes, changes, (first, second) => {
      const cluster = inMemory([rows]);
      const plain = new Map<string, number>();
      // Sorted by UTF-8. For these letters, UTF-16 gives the same order.
      const sorted = (prefix = "") =>
        [...plain].filter(([id]) => id.startsWith(prefix)).sort(([a], [b]) => (a < b ? -1 : 1));
      for (const body of [first, second]) {
        seen.length = 0;
        const expected: unknown[] = [sorted()];
        for (const { id, row } of body) {
          if (row === null) expected.push(plain.delete(id));
          else plain.set(id, row);
          expected.push(sorted(), sorted("a"), plain.get(id));
        }
        cluster.call("POST /rows", { body });
        expect(seen).toEqual(expected);
      }
    }),
  );
});
