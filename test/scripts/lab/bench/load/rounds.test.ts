import { createServer, type ServerHttp2Stream } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import type { Load } from "../../../../../scripts/lab/bench/load/etcd/clients.ts";
import { paths } from "../../../../../scripts/lab/bench/load/etcd/operations.ts";
import {
  type ClientsBySystem,
  type Limits,
  runRound,
} from "../../../../../scripts/lab/bench/load/rounds.ts";
import { listen } from "../../../../../scripts/local/network/peerProxy.ts";

const message = Buffer.from([0, 0, 0, 0, 1, 7]);
const limits = { seconds: 600, count: 12 };

/** The server tells its watchers of each put, and `respond` ends that call. */
async function open(load: Load, respond: (stream: ServerHttp2Stream, number: number) => void) {
  const seen = { connections: 0, puts: 0, tokens: new Set<unknown>() };
  const watchers: ServerHttp2Stream[] = [];
  const server = createServer().on("session", () => seen.connections++);
  server.on("stream", (stream: ServerHttp2Stream, { token, ":path": path }) => {
    seen.tokens.add(token);
    stream.on("error", () => undefined);
    stream.respond({ ":status": 200 }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    if (path === paths.watch) {
      watchers.push(stream);
      stream.write(message);
      return;
    }
    for (const watcher of watchers) watcher.write(message);
    stream.resume().on("end", () => respond(stream, ++seen.puts));
  });
  onTestFinished(() => void server.close());
  const url = `http://:secret@127.0.0.1:${await listen(server, "127.0.0.1")}`;
  const opened: ClientsBySystem = new Map();
  onTestFinished(() => {
    for (const client of opened.get("test")?.clients ?? []) client.close();
  });
  const options = { system: "test", load, targets: { leader: url, follower: url } };
  return { run: (until: Limits) => runRound(opened, { ...options, ...until }), seen };
}

test.each(["put", "large-put"] as const)(
  "the rounds of %s share their connections, and count every call",
  async (workload) => {
    const { run, seen } = await open({ workload, connections: 2 }, (stream) => stream.end(message));
    const count = (await run(limits)).count + (await run(limits)).count;
    expect(seen).toEqual({ connections: 2, puts: 2 + count, tokens: new Set(["secret"]) });
  },
);

test("refused calls count as failed, also among several calls on one connection", async () => {
  const { run } = await open({ workload: "put", connections: 1, depth: 6 }, (stream, number) =>
    stream.end(number % 3 === 0 ? undefined : message),
  );
  expect(await run({ seconds: 0 })).toMatchObject({ count: 4, failed: 2 });
});

test("the watch load counts an event for each watcher", async () => {
  const { run, seen } = await open({ workload: "watch", connections: 4 }, (stream) =>
    stream.end(message),
  );
  expect(await run(limits)).toMatchObject({ count: 12, failed: 0 });
  expect(seen.puts).toBe(1 + 3);
});

test.each(["put", "watch", "large-put"] as const)(
  "a round of %s fails if a connection closes",
  async (workload) => {
    const { run } = await open({ workload, connections: 1 }, (stream, number) =>
      number === 3 ? stream.session?.destroy() : stream.end(message),
    );
    await expect(run(limits)).rejects.toThrow("a connection was closed");
  },
);

test("a round of watch fails if a put is refused", async () => {
  const { run } = await open({ workload: "watch", connections: 1 }, (stream, number) =>
    stream.end(number === 3 ? undefined : message),
  );
  await expect(run(limits)).rejects.toThrow("a connection was closed");
});

test("large calls on one connection share its flow-control window", async () => {
  const { run } = await open({ workload: "large-put", connections: 1, depth: 4 }, (stream) =>
    stream.end(message),
  );
  expect(await run({ seconds: 0 })).toMatchObject({ count: 4, failed: 0 });
});
