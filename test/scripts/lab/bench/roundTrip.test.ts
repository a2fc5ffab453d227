import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { parseBenchOptions } from "../../../../scripts/lab/bench/cli.ts";
import { runEtcdLoad } from "../../../../scripts/lab/bench/load/etcd/load.ts";
import { runSteadyCalls } from "../../../../scripts/lab/bench/load/etcd/steadyCalls.ts";
import type { RoundTripMeasurement } from "../../../../scripts/lab/bench/roundTrip/measure.ts";
import { formatRoundTrips } from "../../../../scripts/lab/bench/roundTrip/report.ts";
import { pauseUntil } from "../../../support/pauses.ts";

type Call = { readonly bytes: number; respond(status: number): void };

/** A gRPC server that passes on each call once it has read all of it. */
async function serve(onCall: (call: Call) => void): Promise<string> {
  const server = createServer();
  onTestFinished(() => void server.close());
  server.on("sessionError", () => undefined);
  server.on("stream", (stream: ServerHttp2Stream) => {
    let bytes = 0;
    function respond(status: number) {
      const trailers = { "grpc-status": String(status) };
      if (status !== 0) return stream.respond(trailers, { endStream: true });
      stream.respond({}, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers(trailers));
      stream.end(Buffer.from([0, 0, 0, 0, 0]));
    }
    stream.on("error", () => undefined);
    stream.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
    });
    stream.on("end", () => onCall({ bytes, respond }));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("--round-trip takes a list, can be repeated, and shortens the loads", () => {
  const options = parseBenchOptions(["--round-trip", "0,20", "--round-trip", "80,20"]);
  expect(options).toMatchObject({ roundTrip: [0, 20, 80], seconds: 3 });
  expect(parseBenchOptions(["--seconds", "5", "--round-trip", "0"]).seconds).toBe(5);
  expect(parseBenchOptions([])).toMatchObject({ roundTrip: null, seconds: 10 });
});

test.each(["20ms", "501", "20,x", "0.5"])("--round-trip refuses %s", (text) => {
  expect(() => parseBenchOptions(["--round-trip", text])).toThrow("whole numbers from 0 to 500");
});

test.each(["--tls", "--recovery", "--scale"])("--round-trip cannot be used with %s", (option) => {
  expect(() => parseBenchOptions(["--round-trip", "20", option])).toThrow(
    `'--round-trip <list>' cannot be used with option '${option}`,
  );
});

test("a steady load makes all its calls without waiting for a response, and counts refusals", async () => {
  const calls: Call[] = [];
  const url = await serve((call) => {
    if (calls.push(call) < 20) return;
    for (const [nth, { respond }] of calls.entries()) respond(nth < 5 ? 14 : 0);
  });
  const load = { url, connections: 2, seconds: 0.1, perSecond: 200 };
  const result = await runSteadyCalls({ ...load, operation: "put" });
  expect(result).toMatchObject({ perSecond: 150, failed: 5 });
});

test("large puts send values of 100 kB, and count refusals", async () => {
  const sizes: number[] = [];
  const url = await serve(({ bytes, respond }) => respond(sizes.push(bytes) === 1 ? 14 : 0));
  pauseUntil(() => sizes.length > 6);
  const order = { leader: url, follower: url, connections: 2, seconds: 1 };
  const { perSecond, failed } = await runEtcdLoad({ ...order, workload: "large-put" });
  expect(new Set(sizes.map((bytes) => Math.floor(bytes / 1_000)))).toEqual(new Set([100]));
  expect(perSecond).toBeGreaterThan(0);
  expect(failed).toBe(1);
});

test("the report compares the systems for each round trip and load", () => {
  const measurement = (change: Partial<RoundTripMeasurement>): RoundTripMeasurement => ({
    roundTripMs: 20,
    subject: "ours",
    workload: "put",
    connections: 64,
    perSecond: 3_000,
    latencyMs: { p50: 22, p99: 40, max: 90 },
    elapsedSeconds: 3,
    failed: 0,
    cpuMicros: { leader: 300, all: 500 },
    ...change,
  });
  const report = formatRoundTrips([
    measurement({ workload: "steady-range" }),
    measurement({
      workload: "steady-range",
      subject: "etcd",
      latencyMs: { p50: 44, p99: 50, max: 60 },
    }),
    measurement({}),
    measurement({ subject: "etcd", perSecond: 2_000, failed: 7 }),
    measurement({ roundTripMs: 80, perSecond: 700 }),
    measurement({ roundTripMs: 80, subject: "etcd", perSecond: 350 }),
  ]);
  expect(report).toMatch(/^20 +p50 of a linearizable read at 200\/s, ms +22\.0 +44\.0 +0\.50× /m);
  expect(report).toMatch(/^20 +puts\/s, 64 connections +3000 +2000 +1\.50× +500, 500 +0, 7$/m);
  expect(report).toMatch(/^80 +puts\/s, 64 connections +700 +350 +2\.00× /m);
  expect(formatRoundTrips([measurement({})])).not.toMatch(/ratio|×/);
});
