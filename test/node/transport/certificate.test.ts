import { X509Certificate } from "node:crypto";
import { createServer, type Server } from "node:https";
import { isIP } from "node:net";
import { connect } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { listenLocally, portOf } from "../../support/servers.ts";

async function serve(host: string): Promise<{ server: Server; certificate: string }> {
  const { certificate, privateKey } = await createTlsIdentity(host);
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const server = createServer({ cert: certificate, key });
  await listenLocally(server);
  return { server, certificate };
}

/** The result of a handshake by a client that trusts this certificate and expects to reach `host`. */
async function tryHandshake(server: Server, ca: string, host: string): Promise<string> {
  const port = portOf(server);
  const servername = isIP(host) ? "" : host;
  return new Promise((resolve) => {
    const socket = connect({ port, host: "127.0.0.1", ca, servername });
    socket.once("secureConnect", () => resolve("trusted"));
    socket.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    onTestFinished(() => void socket.destroy());
  });
}

test("a trusted certificate is valid only for the host that it was created for", async () => {
  const named = await serve("node.example");
  expect(await tryHandshake(named.server, named.certificate, "node.example")).toBe("trusted");
  expect(await tryHandshake(named.server, named.certificate, "other.example")).toBe(
    "ERR_TLS_CERT_ALTNAME_INVALID",
  );
  const addressed = await serve("127.0.0.1");
  expect(await tryHandshake(addressed.server, addressed.certificate, "127.0.0.1")).toBe("trusted");
  expect(await tryHandshake(named.server, addressed.certificate, "node.example")).toBe(
    "DEPTH_ZERO_SELF_SIGNED_CERT",
  );
});

test("a client may trust the certificates of all members at once", async () => {
  const members = [await serve("127.0.0.1"), await serve("127.0.0.1"), await serve("127.0.0.1")];
  const all = members.map(({ certificate }) => certificate).join("");
  for (const { server } of members) {
    expect(await tryHandshake(server, all, "127.0.0.1")).toBe("trusted");
  }
});

test.each([
  ["node.example", "DNS:node.example"],
  ["10.0.0.1", "IP Address:10.0.0.1"],
  ["[::1]", "IP Address:0:0:0:0:0:0:0:1"],
  ["[2001:db8::8:800:200c:417a]", "IP Address:2001:DB8:0:0:8:800:200C:417A"],
  ["[1:2:3:4:5:6:7:8]", "IP Address:1:2:3:4:5:6:7:8"],
  ["[::]", "IP Address:0:0:0:0:0:0:0:0"],
])("a certificate for %s has the subject alternative name %s", async (host, expected) => {
  const { certificate } = await createTlsIdentity(host);
  expect(new X509Certificate(certificate).subjectAltName).toBe(expected);
});

test("certificates have unique serial numbers, as browsers require", async () => {
  const certificates = [await createTlsIdentity("a"), await createTlsIdentity("a")];
  const numbers = certificates.map(({ certificate }) => {
    const { serialNumber } = new X509Certificate(certificate);
    return serialNumber;
  });
  expect(new Set(numbers).size).toBe(2);
});
