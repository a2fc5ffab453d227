/** etcd's API over gRPC and JSON, with frames, messages and JSON that are almost or completely wrong. */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
} from "node:http2";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { calls } from "../../../node/src/http/etcd/api.ts";
import { streams } from "../../../node/src/http/etcd/streams.ts";
import { create } from "../../../node/src/stateMachine/etcd/message.ts";
import { watchRequest } from "../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { loneStore } from "../../support/loneStore.ts";
import { byteMutations, mutateBytes } from "../support/mutations.ts";
import { runs } from "../support/runs.ts";
import { arbitraryMessage, frameMessage } from "./messages.ts";
import { retryOnTimeout, startTarget } from "./target.ts";

let target: Awaited<ReturnType<typeof startTarget>>;
let session: ClientHttp2Session;

beforeAll(async () => {
  target = await startTarget(null, { store: loneStore() });
  session = connect(`http://127.0.0.1:${target.port}`);
});
afterAll(async () => {
  session.destroy();
  await target.close();
});

const rows = Object.entries({ ...calls, ...streams });
type GrpcInput = { readonly path: string; readonly bytes: Uint8Array; readonly isEnded: boolean };
const grpcInputs: fc.Arbitrary<GrpcInput> = fc.constantFrom(...rows).chain(([path, { request }]) =>
  fc.record({
    path: fc.constant(path),
    bytes: fc
      .tuple(
        fc.array(arbitraryMessage(request), { minLength: 1, maxLength: 3 }),
        fc.array(byteMutations, { maxLength: 2 }),
      )
      .map(([messages, each]) =>
        each.reduce(
          mutateBytes,
          Buffer.concat(messages.map((one) => frameMessage(encode(request, one)))),
        ),
      ),
    isEnded: fc.boolean(),
  }),
);

const cancelAfterMs = 150;

/** @returns the call's status; null if it did not end by itself */
function sendCall({ path, bytes, isEnded }: GrpcInput): Promise<string | null> {
  return new Promise((resolve) => {
    const stream = session.request({
      ":method": "POST",
      ":path": `/${path}`,
      "content-type": "application/grpc",
    });
    let status: string | null = null;
    const recordStatus = (headers: IncomingHttpHeaders) => {
      const { "grpc-status": code, "grpc-message": message = "" } = headers;
      if (code !== undefined) status = `${code} ${message}`;
    };
    // If there is no response message, the status is in the first headers.
    stream.on("response", recordStatus);
    stream.on("trailers", recordStatus);
    stream.on("error", () => undefined);
    stream.once("close", () => resolve(status));
    stream.resume();
    stream.write(bytes);
    if (isEnded) stream.end();
    // Calls that continue, such as a watch, are cancelled.
    setTimeout(() => stream.close(), cancelAfterMs);
  });
}

async function expectStillServing(): Promise<void> {
  expect(target.logged()).toEqual([]);
  const url = `http://127.0.0.1:${target.port}/v3/kv/range`;
  const sendRange = () => fetch(url, { method: "POST", body: JSON.stringify({ key: "YQ==" }) });
  expect((await retryOnTimeout(sendRange)).status).toBe(200);
}

test("any gRPC input gets a response other than an internal error, and the node keeps serving", async () => {
  await fc.assert(
    fc.property(fc.array(grpcInputs, { minLength: 1, maxLength: 40 }), async (all) => {
      const ends = await Promise.all(all.map(sendCall));
      expect(ends.filter((end) => end?.includes("internal error"))).toEqual([]);
      await expectStillServing();
    }),
    runs(60),
  );
});

const paths = ["kv/txn", "kv/range", "kv/put", "lease/grant", "election/proclaim"];
const bodies = fc.oneof(
  fc.json({ maxDepth: 4 }),
  fc.string({ maxLength: 50 }),
  fc.constantFrom("[".repeat(100_000), '{"key":'.repeat(20_000), "null", "", '{"__proto__":1}'),
  fc
    .dictionary(
      fc.constantFrom("key", "value", "lease", "success", "compare", "create_request", "leader"),
      fc.oneof(
        fc.json({ maxDepth: 3 }).map((text) => JSON.parse(text) as unknown),
        fc.string(),
      ),
    )
    .map((body) => JSON.stringify(body)),
);

test("any JSON request gets a JSON response", async () => {
  await fc.assert(
    fc.property(fc.constantFrom(...paths), bodies, async (path, body) => {
      const url = `http://127.0.0.1:${target.port}/v3/${path}`;
      const response = await retryOnTimeout(() => fetch(url, { method: "POST", body }));
      const result = (await response.json()) as { error?: string };
      expect(result.error ?? "").not.toContain("internal error");
    }),
    runs(500),
  );
  await expectStillServing();
});

/** Opens a call to write to. */
function open(path: string): ClientHttp2Stream {
  // The server closes connections without calls after a while.
  if (session.closed) session = connect(`http://127.0.0.1:${target.port}`);
  const headers = { ":method": "POST", ":path": `/${path}`, "content-type": "application/grpc" };
  const stream = session.request(headers);
  stream.on("error", () => undefined);
  return stream;
}

test("the server stops reading from a client that creates watches and never reads", async () => {
  const stream = open("etcdserverpb.Watch/Watch");
  // The server answers each of them.
  const progressRequest = frameMessage(
    encode(watchRequest, create(watchRequest, { progress_request: {} })),
  );
  const many = Buffer.concat(Array<Buffer>(10_000).fill(progressRequest));
  let taken = 0;
  const writtenMax = 200;
  while (taken < writtenMax) {
    const isTaken = await new Promise<boolean>((resolve) => {
      const timer = setTimeout(() => resolve(false), 1_000);
      stream.write(many, () => {
        clearTimeout(timer);
        resolve(true);
      });
    });
    if (!isTaken) break;
    taken += 1;
  }
  expect(taken).toBeLessThan(writtenMax);
  stream.close();
  await expectStillServing();
});
