/** The login command signs only for the intended node, and shows the signature to no other. */
import { createServer } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { expect, test } from "vitest";
import { z } from "zod";
import { formatLoginMessage } from "../../../node/src/http/auth/login.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { postPinned } from "../../../scripts/clusterAccess/request.ts";
import { main } from "../../../scripts/signIn/login.ts";
import { listenLocally, portOf, serveHttp } from "../../support/servers.ts";

const address = `0x${"17".repeat(20)}`;
const contract = `0x${"33".repeat(20)}`;
const loginFields = { address, nonce: "ab".repeat(32), issuedAt: new Date(0).toISOString() };

/** A node that relays the login message of `endpoint`. It has no chain, so signing fails. */
async function relay(endpoint: (own: string) => string) {
  const server = createServer((_, response) => {
    const own = `http://127.0.0.1:${portOf(server)}`;
    const message = formatLoginMessage(
      { endpoint: endpoint(own), chainId: 1, contract },
      loginFields,
    );
    response.end(JSON.stringify({ message }));
  });
  const url = `http://127.0.0.1:${await listenLocally(server)}`;
  const signing = ["--unlocked", address, "--rpc", "http://127.0.0.1:1"];
  return (...more: readonly string[]) => main([url, ...signing, ...more]);
}

test("login does not sign a message relayed from another node", async () => {
  const login = await relay(() => "https://node.example");
  await expect(login()).rejects.toThrow('this node identifies itself as "https://node.example"');
  await expect(login()).rejects.toThrow(/does not work through `connect`.* with --pin/);
});

test("login does not sign a message from a cluster other than --contract", async () => {
  const login = await relay((own) => own);
  const other = `0x${"34".repeat(20)}`;
  await expect(login("--contract", other)).rejects.toThrow(
    `does not belong to the cluster with the contract ${other}`,
  );
  // With the right contract it would sign, but fails at the chain.
  await expect(login("--contract", contract)).rejects.toThrow("rpc 1 (127.0.0.1:1)");
});

test("nothing is sent to a node before it has presented the pinned TLS key", async () => {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity("127.0.0.1");
  const requestedPaths: string[] = [];
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const server = createHttpsServer({ cert, key }, (request, response) => {
    requestedPaths.push(request.url ?? "");
    response.end("{}");
  });
  const url = new URL(`https://127.0.0.1:${await listenLocally(server)}/login`);
  const pin = `sha256//${Buffer.from(tlsKey, "hex").toString("base64")}`;
  const other = `sha256//${Buffer.from("75".repeat(32), "hex").toString("base64")}`;
  await expect(postPinned(url, {}, { pin: other }, z.unknown())).rejects.toThrow(
    `its TLS key is ${pin}, expected ${other}`,
  );
  await expect(postPinned(url, {}, { pin: null }, z.unknown())).rejects.toThrow("expected --pin");
  expect(requestedPaths).toEqual([]);
  await expect(postPinned(url, {}, { pin }, z.unknown())).resolves.toEqual({});
  expect(requestedPaths).toEqual(["/login"]);
});

test("--unlocked without --rpc uses the local cluster's chain", async () => {
  const nowhere = ["--data-dir", "/dev/null/none"];
  const signed = main(["http://127.0.0.1:1", "--unlocked", address, ...nowhere]);
  await expect(signed).rejects.toThrow("/dev/null/none");
});

test("login --cluster chooses the member that has the pinned key", async () => {
  async function startMember() {
    const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity("127.0.0.1");
    const key = privateKey.export({ type: "pkcs8", format: "pem" });
    const server = createHttpsServer({ cert, key }, ({ url }, response) => {
      if (url === "/health") response.end('{"health":"true"}');
      else response.writeHead(401).end('{"detail":"authentication is off"}');
    });
    const pin = `sha256//${Buffer.from(tlsKey, "hex").toString("base64")}`;
    return { url: `https://127.0.0.1:${await listenLocally(server)}`, pin };
  }
  const [other, pinned] = [await startMember(), await startMember()];
  const signing = ["--unlocked", address, "--rpc", "http://127.0.0.1:1"];
  const login = main(["--cluster", `${other.url},${pinned.url}`, "--pin", pinned.pin, ...signing]);
  await expect(login).rejects.toThrow(new RegExp(`^${pinned.url} .*authentication is off$`));
});

test.each(["{}", "<html></html>"])(
  "login reports a server that returns 200 with %s",
  async (body) => {
    const url = await serveHttp((_request, response) => response.end(body));
    const login = main([url, "--unlocked", address, "--rpc", "http://127.0.0.1:1"]);
    await expect(login).rejects.toThrow(`${url} is not a member of a cluster`);
  },
);
