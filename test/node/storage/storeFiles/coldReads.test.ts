/** After a restart no value is cached. Calls of etcd's API must wait for the disk, and never read it themselves. */

import * as fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { startReadAhead } from "../../../../node/src/http/etcd/readAhead.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { createReadView, range } from "../../../../node/src/stateMachine/etcd/range.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode, encodeParts } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { FileReader } from "../../../../node/src/storage/storeFiles/dataFile.ts";
import { createValueCache } from "../../../../node/src/storage/storeFiles/valueCache.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import {
  makeDelete,
  makePut,
  makeValue,
  openMember,
  restart,
  run,
  type TestMember,
} from "./member.ts";

afterEach(() => vi.restoreAllMocks());

async function startCold(values: readonly string[]): Promise<TestMember> {
  const member = await openMember();
  for (const [at, value] of values.entries()) await member.put(`k${100 + at}`, value);
  const restarted = await restart(member);
  vi.spyOn(FileReader.prototype, "readBlocking").mockImplementation(() => expect.fail("it blocks"));
  return restarted;
}

function readAll({ machine }: TestMember, more: Partial<schema.RangeRequest> = {}) {
  const request = { key: toBytes("k"), range_end: toBytes("l"), ...more };
  const reading = createReadView(machine.store(), machine.committed());
  return run(range(reading, create(schema.rangeRequest, request)));
}

const values = ["a", "b", "c", "d"].map((label) => makeValue(label));

test("a small range loads its values from disk before it returns", async () => {
  const { kvs } = await readAll(await startCold(values));
  expect(kvs.map(({ value }) => value)).toEqual(values);
});

test("a transaction loads the values that it compares, keeps or returns", async () => {
  const member = await startCold(values);
  const guard = { key: toBytes("k100"), target: "VALUE", value: toBytes(makeValue("a")) } as const;
  const { succeeded, responses } = await member.transact({
    compare: [create(schema.compare, guard)],
    success: [makePut("k101", "", { ignore_value: true }), makeDelete("k102", { prev_kv: true })],
  });
  const single = await member.transact({ success: [makePut("k103", "x", { prev_kv: true })] });
  expect(succeeded).toBe(true);
  expect([
    await member.read("k101"),
    responses[1]?.response_delete_range?.prev_kvs[0]?.value,
    single.responses[0]?.response_put?.prev_kv?.value,
  ]).toEqual(values.slice(1));
});

test("a range larger than the cache reads each value only when it is sent", async () => {
  const large = Array.from({ length: 60 }, (_, at) => makeValue(`${at}`, at % 2 ? 700_000 : 300));
  const member = await startCold(large);
  const reads = vi.spyOn(FileReader.prototype, "read");
  const response = await readAll(member);
  const readAhead = await run(startReadAhead(response));
  const length = encode(
    schema.rangeResponse,
    (await run(readAhead.withBlankValues())) as typeof response,
  ).length;
  expect(reads).not.toHaveBeenCalled();
  const parts = encodeParts(schema.rangeResponse, response);
  const sent: Uint8Array[] = [];
  for (;;) {
    await run(readAhead.load());
    if (sent.length === 0) expect(reads.mock.calls.length).toBeLessThan(5);
    const part = parts.next();
    if (part.done === true) break;
    sent.push(part.value.slice());
  }
  const bytes = Buffer.concat(sent);
  expect(bytes.length).toBe(length);
  const { kvs } = decode(schema.rangeResponse, bytes);
  expect(kvs.every(({ value }, at) => value === large[at]) && kvs.length).toBe(large.length);
});

test.each(["ASCEND", "DESCEND"] as const)(
  "values that differ only near their ends are sorted in %s order, and equal values by key",
  async (sort_order) => {
    const common = "x".repeat(900_000);
    const ends = ["b", "", "a", "b", "ab"];
    const all = [...Array.from({ length: 20 }, (_, at) => common + ends[at % 5]), "y", "x"];
    const { kvs } = await readAll(await startCold(all), {
      sort_target: "VALUE",
      sort_order,
      keys_only: true,
    });
    const sign = sort_order === "ASCEND" ? 1 : -1;
    const expected = [...all.entries()].sort(([, a], [, b]) => sign * (+(a > b) - +(a < b)));
    expect(kvs.map(({ key }) => key)).toEqual(expected.map(([at]) => `k${100 + at}`));
  },
);

test("the cache returns the bytes that were added at a position, or reports that they were evicted", async () => {
  const items = fc.array(fc.uint8Array({ minLength: 1, maxLength: 700 }), { size: "medium" });
  await fc.assert(
    fc.property(items, (added) => {
      const cache = createValueCache(512);
      const kept: [number, Uint8Array][] = [];
      for (const bytes of added) {
        kept.push([cache.add(bytes), bytes]);
        expect(cache.has(kept.at(-1)?.[0] ?? -1)).toBe(bytes.length <= 512);
        for (const [position, each] of kept.filter(([at]) => cache.has(at))) {
          expect(cache.read(position, 0, each.length)).toBe(Buffer.from(each).toString("latin1"));
        }
      }
    }),
  );
});
