import { json } from "node:stream/consumers";
import { expect, test } from "vitest";
import { parseBenchOptions } from "../../../../scripts/lab/bench/cli.ts";
import { tabulateOutages } from "../../../../scripts/lab/bench/outages/report.ts";
import { startWriter } from "../../../../scripts/lab/bench/outages/writer.ts";
import { patienceMs } from "../../../support/patience.ts";
import { serveHttp } from "../../../support/servers.ts";

test.each([
  ["--vs-etcd", null, null],
  ["--recovery", 5, [3, 5]],
  ["--recovery --outages none", 5, []],
  ["--outages", null, [3, 5]],
  ["--outages 5", null, [5]],
])(
  "bench %s fails the leader %j times, and has outages with %j members",
  (args, recovery, outages) => {
    expect(parseBenchOptions(args.split(" "))).toMatchObject({ recovery, outages });
  },
);

test.each([
  ["--outages none", "applies only to --recovery"],
  ["--outages 2", "Expected whole numbers from 3 to 9"],
  ["--outages --scale", "cannot be used with"],
])("bench %s is refused", (args, message) => {
  expect(() => parseBenchOptions(args.split(" "))).toThrow(message);
});

test("the table of outages shows a system that needed the remedy as waiting", () => {
  const common = { outage: "Power cut", members: 3, suspensionMs: null, checkedWrites: 1 };
  const ours = { ...common, subject: "ours", unavailableMs: null, remedyMs: 9_000 };
  const etcd = { ...common, subject: "etcd", unavailableMs: 1_240, remedyMs: null };
  expect(tabulateOutages([ours, etcd])).toEqual([
    ["outage", "ours, 3 members", "etcd, 3 members"],
    ["Power cut", "waits", "1.2 s"],
  ]);
});

test("the writer notices that a store has lost acknowledged writes", async () => {
  const kvs: unknown[] = [];
  const url = await serveHttp(async (request, response) => {
    if (request.url === "/v3/kv/put") kvs.push(await json(request));
    response.end(JSON.stringify({ kvs }));
  });
  const writer = startWriter([url]);
  await writer.timeNextWrite(patienceMs);
  writer.stop();
  expect(await writer.checkAcknowledged()).toBeGreaterThan(0);
  expect(await writer.timeNextWrite(0)).toBeNull();
  kvs.length = 0;
  await expect(writer.checkAcknowledged()).rejects.toThrow("acknowledged writes are lost");
});
