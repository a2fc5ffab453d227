/** Which key a server uses, checked over real connections. */
import type { RequestListener } from "node:http";
import { createServer as createPlain } from "node:http";
import { createServer } from "node:https";
import { expect, test } from "vitest";
import { z } from "zod";
import { noTlsKey } from "../../../node/src/runtime/attestation.ts";
import { createTlsIdentity, type TlsIdentity } from "../../../node/src/transport/identity.ts";
import { checkChannel, formatPin } from "../../../scripts/verify/channel.ts";
import { createNodeClient } from "../../../scripts/verify/node.ts";
import { patienceMs } from "../../support/patience.ts";
import { listenLocally } from "../../support/servers.ts";

const [enclave, interceptor] = [await createTlsIdentity("127.0.0.1"), await createTlsIdentity("b")];
const respond: RequestListener = (_, response) => void response.end("{}");

/** Starts a server with that key; null: without TLS. */
async function serve(identity: TlsIdentity | null, listener = respond): Promise<string> {
  const key = identity?.privateKey.export({ type: "pkcs8", format: "pem" }) ?? "";
  const server =
    identity === null
      ? createPlain(listener)
      : createServer({ cert: identity.certificate, key }, listener);
  const port = await listenLocally(server);
  return `${identity === null ? "http" : "https"}://127.0.0.1:${port}`;
}

/** The findings about a member that names `tlsKey`, after a response from each of these servers. */
async function checkServers(tlsKey: string, ...identities: readonly (TlsIdentity | null)[]) {
  const peers = await Promise.all(
    identities.map(async (identity) => {
      const client = createNodeClient(await serve(identity), patienceMs);
      expect(await client.fetchJson(z.object({}), "/status")).toEqual({
        kind: "answer",
        value: {},
      });
      return client.peers();
    }),
  );
  return checkChannel(tlsKey, peers.flat());
}

test("responses over connections with the quoted TLS key pass", async () => {
  const pin = formatPin(enclave.tlsKey);
  expect(pin).toBe(`sha256//${Buffer.from(enclave.tlsKey, "hex").toString("base64")}`);
  expect(await checkServers(enclave.tlsKey, enclave, enclave)).toMatchObject({
    result: "ok",
    actual: pin,
  });
});

test.each([
  ["another key", interceptor, formatPin(interceptor.tlsKey)],
  ["no TLS", null, "plain HTTP"],
])("a single response with %s fails the check", async (_, other, actual) => {
  expect(await checkServers(enclave.tlsKey, enclave, other)).toEqual({
    group: "channel",
    check: "TLS key",
    result: "failed",
    expected: formatPin(enclave.tlsKey),
    actual: `${actual}: an intermediary terminates TLS`,
  });
});

test("a quote without a TLS key skips the check, and reports who could change responses", async () => {
  const plain = await checkServers(noTlsKey, null);
  expect(plain).toMatchObject({ result: "skipped" });
  expect(plain.actual).toMatch(
    /^TLS does not end in the enclave: over plain HTTP, an intermediary can/,
  );
  const ordinary = await checkServers(noTlsKey, interceptor);
  expect(ordinary).toMatchObject({ result: "skipped" });
  expect(ordinary.actual).toMatch(
    /: whoever holds the certificate of DNS:b, which no trusted authority has signed, can modify responses$/,
  );
});

test("a redirect is not followed, and an endless response is aborted", async () => {
  const elsewhere = await serve(interceptor);
  const redirecting = await serve(enclave, (_, response) =>
    response.writeHead(302, { location: elsewhere }).end(),
  );
  const client = createNodeClient(redirecting, patienceMs);
  const result = await client.fetchJson(z.object({}), "/status");
  expect(result).toEqual({ kind: "none", reason: "/status: status 302", status: 302 });
  expect(client.peers().map((peer) => peer?.key)).toEqual([enclave.tlsKey]);

  const silent = await serve(enclave, (_, response) => void response.write("{"));
  const late = await createNodeClient(silent, 200).fetchJson(z.object({}), "/status");
  expect(late).toEqual({ kind: "none", reason: "/status: no response in 200 ms" });
  const endless = await serve(enclave, (_, response) => {
    const more = () => {
      while (response.write("x".repeat(65_536)));
    };
    response.on("drain", more);
    more();
  });
  expect(await createNodeClient(endless, patienceMs).fetchJson(z.object({}), "/status")).toEqual({
    kind: "none",
    reason: "/status: more than 8388608 bytes",
  });
});
