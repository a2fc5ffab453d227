/** Bytes on a TLS port: partial handshakes, damaged ones, and anything else. */
import { once } from "node:events";
import { createServer } from "node:net";
import { connect } from "node:tls";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { patienceMs } from "../../support/patience.ts";
import { runs } from "../support/runs.ts";
import { sendRaw } from "./client.ts";
import { expectDocumented, parseResponses } from "./responses.ts";
import { retryOnTimeout, startTarget } from "./target.ts";

let target: Awaited<ReturnType<typeof startTarget>>;
/** A TLS client's first message. */
let clientHello: Buffer;

beforeAll(async () => {
  target = await startTarget({ ...(await createTlsIdentity("127.0.0.1")), minVersion: "TLSv1.3" });
  clientHello = await recordClientHello();
});
afterAll(() => target.close());

async function recordClientHello(): Promise<Buffer> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  const port = typeof address === "object" && address !== null ? address.port : 0;
  const client = connect({ port, host: "127.0.0.1" });
  client.on("error", () => undefined);
  const [socket] = await once(server, "connection");
  const [bytes] = await once(socket, "data");
  for (const one of [socket, client]) one.destroy();
  server.close();
  return bytes;
}

type HelloMutation = { readonly at: number; readonly value: number; readonly end: number };
const helloMutations = fc.record<HelloMutation>({
  at: fc.nat(600),
  value: fc.nat(255),
  end: fc.nat(600),
});
const mutateHello = ({ at, value, end }: HelloMutation): Uint8Array => {
  const bytes = Buffer.from(clientHello);
  bytes[at % bytes.length] = value;
  return bytes.subarray(0, end % 3 === 0 ? end : bytes.length);
};
const pieces = fc.oneof(
  fc.tuple(helloMutations).map(([mutation]) => [mutation]),
  fc.array(fc.uint8Array({ minLength: 1, maxLength: 60 }), { minLength: 1, maxLength: 4 }),
);

test("arbitrary bytes get TLS, a hint to use TLS, or a closed connection, and the server keeps serving", async () => {
  await fc.assert(
    fc.property(fc.array(pieces, { minLength: 1, maxLength: 8 }), async (all) => {
      const sent = all.map((each) =>
        each.map((one) => (one instanceof Uint8Array ? one : mutateHello(one))),
      );
      const received = await Promise.all(sent.map((each) => sendRaw(target.port, each)));
      for (const [at, bytes] of received.entries()) {
        const isTls = sent[at]?.find(({ length }) => length > 0)?.[0] === 0x16;
        // A server's first record is an alert or part of a handshake.
        if (isTls) expect([undefined, 0x15, 0x16]).toContain(bytes[0]);
        else parseResponses(bytes).forEach(expectDocumented);
      }
      expect(target.logged()).toEqual([]);
      const status = await retryOnTimeout(() =>
        get(`https://127.0.0.1:${target.port}/status`, patienceMs),
      );
      expect(status.status).toBe(200);
    }),
    runs(60),
  );
});
