/**
 * Our HTTP/2 against `node:http2` as the client, with random windows, sizes, slow readers and cancellations.
 * `FUZZ_SEED` is the seed of the first round, and `FUZZ_RUNS` multiplies the number of rounds.
 */
import { once } from "node:events";
import { type ClientHttp2Session, connect, constants } from "node:http2";
import { createServer, connect as dial } from "node:net";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { frameMessage } from "../../../../../node/src/http/etcd/messages.ts";
import { createTlsIdentity } from "../../../../../node/src/transport/identity.ts";
import { createRandom, type Random } from "../../../../../scripts/lib/random.ts";
import { patience, patienceMs } from "../../../../support/patience.ts";
import { readWholeNumber, seed } from "../../../../support/seed.ts";
import { listenLocally } from "../../../../support/servers.ts";
import { type Call, drawPlan, type Plan } from "./plan.ts";
import { createPlannedServer, testBody } from "./server.ts";

const host = "127.0.0.1";
const { certificate, privateKey } = await createTlsIdentity(host);
const tls = {
  cert: certificate,
  key: privateKey.export({ type: "pkcs8", format: "pem" }),
  ALPNProtocols: ["h2"],
};
const seeds = Array.from({ length: 20 * readWholeNumber("FUZZ_RUNS", 1) }, (_, at) => seed + at);

test.each(seeds)(
  "every response that is not cancelled arrives whole, and nothing leaks: seed %i",
  (roundSeed) => {
    const random = createRandom(roundSeed);
    return runPlan(drawPlan(random), random);
  },
  patienceMs,
);

test.each(["message", "pieces", "http1"] as const)(
  "a response larger than the connection's buffer continues without a window update: %s",
  (kind) => {
    const call: Call = {
      kind,
      requestBytes: 0,
      isAnnounced: false,
      answerBytes: 1_000_000,
      pieceBytes: 400_000,
      isServerSlow: false,
      isClientSlow: false,
      delayTurns: 20,
      cancelAt: null,
    };
    const plan: Plan = {
      isSecure: false,
      isLineSlow: false,
      isPadded: false,
      connectionWindow: 2 ** 24,
      settings: { initialWindowSize: 2 ** 24, maxFrameSize: 16_384, headerTableSize: 4_096 },
      changes: [],
      calls: [call],
    };
    return runPlan(plan, createRandom(seed));
  },
  patienceMs,
);

async function runPlan(plan: Plan, random: Random): Promise<void> {
  const { server, streams, open } = createPlannedServer(plan, tls);
  const port = await listenLocally(server);
  const session = await openSession(
    plan,
    plan.isLineSlow ? await startSlowRelay(port, random) : port,
  );
  const onBytes = changeSettings(session, plan);
  const outcomes = await Promise.all(
    plan.calls.map((call, index) => send(session, call, index, onBytes)),
  );
  expect(outcomes).toEqual(
    plan.calls.map(({ cancelAt }) => (cancelAt === null ? "whole" : "cancelled")),
  );

  const openStreams = () => streams.filter(({ isClosed }) => !isClosed).map(({ id }) => id);
  await expect.poll(openStreams, patience).toEqual([]);
  await expect.poll(() => open, patience).toEqual({ sockets: 1, requests: 0 });
  for (const { wire, queue, buffered: held, unread } of streams) {
    expect({ queue, held, unread }).toEqual({ queue: [], held: null, unread: null });
    expect([wire.waiting.size, wire.waitingBytes, wire.unread.length]).toEqual([0, 0, 0]);
    // A byte that is never consumed would shrink the client's window for good.
    expect(wire.credit.consumed).toBe(wire.credit.received);
  }
  session.destroy();
  await expect.poll(() => open.sockets, patience).toBe(0);
  for (const { wire } of streams) expect(wire.advancedBytes).toBe(0);
}

async function openSession(plan: Plan, port: number): Promise<ClientHttp2Session> {
  const session = connect(`${plan.isSecure ? "https" : "http"}://${host}:${port}`, {
    settings: plan.settings,
    paddingStrategy: plan.isPadded
      ? constants.PADDING_STRATEGY_MAX
      : constants.PADDING_STRATEGY_NONE,
    maxSessionMemory: 1_000,
    rejectUnauthorized: false,
  });
  // An error of the session also ends its calls, which report it.
  session.on("error", () => undefined);
  onTestFinished(() => session.destroy());
  await once(session, "connect");
  session.setLocalWindowSize(plan.connectionWindow);
  return session;
}

/** @returns a function to call for each piece of a response */
function changeSettings(session: ClientHttp2Session, plan: Plan): (bytes: number) => void {
  const due = [...plan.changes];
  const allBytes = plan.calls.reduce((sum, { answerBytes }) => sum + answerBytes, 0);
  let received = 0;
  return (bytes) => {
    received += bytes;
    const [next] = due;
    if (next === undefined || received < next.share * allBytes) return;
    due.shift();
    session.settings(next.settings);
  };
}

/** @returns `whole`, `cancelled`, or what went wrong */
async function send(
  session: ClientHttp2Session,
  call: Call,
  index: number,
  onBytes: (bytes: number) => void,
): Promise<string> {
  const { kind, requestBytes, cancelAt } = call;
  for (let turn = 0; turn < call.delayTurns; turn += 1) await nextTurn();
  const cancel = new AbortController();
  const length = call.isAnnounced ? { "content-length": requestBytes } : {};
  const headers = { ":method": "POST", ":path": `/${index}`, ...length };
  const stream = session.request(headers, { signal: cancel.signal });
  const request = testBody(index + 1, requestBytes);
  const pieces: Buffer[] = [];
  let received = 0;
  let checksum: unknown;
  let status: unknown;
  stream.on("response", (head) => {
    ({ checksum } = head);
  });
  stream.on("trailers", (trailers) => {
    status = trailers["grpc-status"];
  });
  stream.on("data", (piece: Buffer) => {
    pieces.push(piece);
    received += piece.length;
    onBytes(piece.length);
    if (typeof cancelAt === "number" && received >= cancelAt) cancel.abort();
    if (!call.isClientSlow) return;
    stream.pause();
    void (pieces.length % 8 === 0 ? pause(1) : nextTurn()).then(() => stream.resume());
  });
  if (cancelAt === "request")
    stream.write(request.subarray(requestBytes / 2), () => cancel.abort());
  else stream.end(request);
  // Node.js emits no `close` if the whole response arrives before it has sent the end of its request.
  const ended = Promise.race([once(stream, "end"), once(stream, "close")]);
  const error = await ended.then(() => null, String);
  if (error !== null && !cancel.signal.aborted) return `${error}, after ${received} bytes`;
  if (cancelAt !== null) return "cancelled";
  if (checksum !== String(crc32(request))) return "the request did not arrive whole";
  const body = testBody(index, call.answerBytes);
  const expected = kind === "message" ? frameMessage(body) : body;
  if (!Buffer.concat(pieces).equals(expected)) return `other bytes: ${received} of ${body.length}`;
  return kind === "http1" || status === "0" ? "whole" : "no trailers";
}

/** A relay that stops reading now and then, and splits what the client sends at random places. @returns its port */
function startSlowRelay(port: number, random: Random): Promise<number> {
  const relay = createServer({ noDelay: true }, (client) => {
    const server = dial({ port, host, noDelay: true });
    client.on("error", () => undefined).on("close", () => server.destroy());
    server.on("error", () => undefined).on("close", () => client.destroy());
    client.on("data", (bytes: Buffer) => {
      const at = random.integer(0, bytes.length);
      server.write(bytes.subarray(0, at));
      client.pause();
      setImmediate(() => {
        server.write(bytes.subarray(at));
        client.resume();
      });
    });
    server.on("data", (bytes: Buffer) => {
      client.write(bytes);
      if (!random.chance(0.1)) return;
      server.pause();
      setTimeout(() => server.resume(), random.integer(1, 10));
    });
  });
  return listenLocally(relay);
}
