/** The commands and the node behave like ordinary clients behind proxies, and with a company's authorities. */

import { writeFileSync } from "node:fs";
import { type RequestListener, setGlobalProxyFromEnv } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { findProxy } from "../../../node/src/lib/proxy.ts";
import { createRequestSender } from "../../../node/src/storage/s3/request.ts";
import { fetchCollateral } from "../../../node/src/tee/collateral/pccs.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { openClient } from "../../../scripts/clusterAccess/client.ts";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { PinMismatchError } from "../../../scripts/clusterAccess/tls.ts";
import { describeError } from "../../../scripts/lib/failure.ts";
import { openEtcd } from "../../../scripts/store/etcd.ts";
import { createAuthority } from "../../support/authority.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { listenLocally, serveHttp } from "../../support/servers.ts";
import {
  findUnusedPort,
  login,
  resolveNamesTo,
  startProxy,
  testHttpClients,
} from "./httpClients.ts";

const model = { fmspc: "00".repeat(6), authority: "platform" } as const;

/** Each sends one kind of request to a URL, and may fail on the response. */
const clients: Readonly<Record<string, (url: string) => Promise<unknown>>> = {
  "a command": (url) => get(url, patienceMs),
  "an RPC call": (url) => createRpcEndpoint(url, 0, patienceMs).call("eth_chainId", []),
  "a request to the PCCS": (url) => fetchCollateral(model, { url, timeoutMs: patienceMs }),
  "a request to S3": (endpoint) =>
    createRequestSender({
      endpoint,
      bucket: "backups",
      region: "here",
      style: "path",
      credentials: { accessKeyId: "id", secretAccessKey: "secret" },
      nowMs: Date.now,
      retryPausesMs: [],
    })({ operation: "GetObject", method: "GET", key: "a", signal: new AbortController().signal }),
};

async function startMember(listener: RequestListener) {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity("member.invalid");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const port = await listenLocally(createSecureServer({ cert, key }, listener));
  const pin = `sha256//${Buffer.from(tlsKey, "hex").toString("base64")}`;
  return { url: `https://member.invalid:${port}`, pin };
}

testHttpClients(clients);

test("the error of fetch is described by its cause", async () => {
  const url = `http://127.0.0.1:${await findUnusedPort()}`;
  expect(await fetch(url).catch(describeError)).toContain("ECONNREFUSED");
});

test("the client library sends the password in a member's URL", async () => {
  const url = await serveHttp(({ url, headers }, response) => {
    const body = url === "/status" ? { chain: { id: 1, contract: null } } : headers.authorization;
    response.end(JSON.stringify(body));
  });
  const client = openClient([url.replace("//", "//ops:open%20sesame@")], undefined);
  expect(await client.service().call("GET /api/v1/deployments")).toBe(login);
});

test("a member is reached through HTTPS_PROXY, with its name, and only if it has the pinned key", async () => {
  const names: unknown[] = [];
  const member = await startMember(({ socket, headers }, response) => {
    names.push((socket as TLSSocket).servername);
    response.end(String(headers["proxy-authorization"] ?? headers.authorization));
  });
  const { address, targets } = await startProxy();
  onTestFinished(setGlobalProxyFromEnv({ HTTPS_PROXY: `http://ops:open%20sesame@${address}` }));

  expect(await get(member.url, patienceMs, member)).toMatchObject({ text: "undefined" });
  const other = { pin: "sha256//other" };
  await expect(get(member.url, patienceMs, other)).rejects.toThrow(PinMismatchError);
  await expect(get(member.url, patienceMs, { pin: null })).rejects.toThrow("self-signed");
  expect(targets).toEqual(Array(3).fill(new URL(member.url).host));
  expect(names).toEqual(["member.invalid"]);
});

test("a proxy that refuses, or is down, is named in the error", async () => {
  const { address } = await startProxy();
  const down = `127.0.0.1:${await findUnusedPort()}`;
  const getThrough = (proxy: string) => {
    const restore = setGlobalProxyFromEnv({ HTTPS_PROXY: `http://ops:wrong@${proxy}` });
    return get("https://member.invalid", patienceMs).catch(describeError).finally(restore);
  };
  expect(await getThrough(address)).toBe(
    `the proxy http://${address} responded with status 407 for member.invalid:443; expected its user and password in HTTPS_PROXY`,
  );
  expect(await getThrough(down)).toBe(`the proxy http://${down}: connect ECONNREFUSED ${down}`);
});

test.each([
  ["", "a.example", true],
  ["*", "a.example", false],
  ["b.example, A.example", "a.example", false],
  ["b.example a.example", "a.example", false],
  ["example", "a.example", false],
  [".example", "a.example", false],
  ["*.example", "a.example", false],
  ["ample", "a.example", true],
  ["a.example:443", "a.example", false],
  ["a.example:8443", "a.example", true],
  ["10.0.0.0/8", "10.1.2.3", false],
  ["10.0.0.0/8,my-host", "11.1.2.3", true],
  ["10.0.0.1-10.0.0.9", "10.0.0.5", false],
  ["fd00::/8", "[fd00::1]", false],
  ["", "[::1]", false],
  ["", "127.example", true],
])("with NO_PROXY=%s, whether %s is reached through the proxy is %s", (NO_PROXY, host, isUsed) => {
  const url = new URL(`https://${host}`);
  expect(findProxy(url)).toBeNull();
  onTestFinished(setGlobalProxyFromEnv({ HTTPS_PROXY: "http://127.0.0.1:1", NO_PROXY }));
  expect(findProxy(url) !== null).toBe(isUsed);
});

test.each([
  [413, "request of 1200012 bytes; expected it to allow at least 2 MiB"],
  [401, "a proxy refuses access"],
  [502, "a proxy cannot reach the member"],
])("a proxy's status %i is explained", async (status, explanation) => {
  const url = await serveHttp((request, response) => {
    request.resume().on("end", () => response.writeHead(status).end("<html></html>"));
  });
  const etcd = await openEtcd({ url, pin: null, user: null });
  await expect(etcd.request("kv/put", { value: "v".repeat(1_200_000) })).rejects.toThrow(
    explanation,
  );
});

test("a refusal names the password in the member's URL, or the proxy of HTTP_PROXY", async () => {
  const url = await serveHttp((_request, response) => response.writeHead(401).end("<html></html>"));
  const callWithEachClient = (member: string) =>
    Promise.all([
      openClient([member], undefined).service().call("GET /flags").catch(describeError),
      openEtcd({ url: member, pin: null, user: null })
        .then((etcd) => etcd.request("kv/range", {}))
        .catch(describeError),
    ]);
  for (const problem of await callWithEachClient(url.replace("//", "//ops:wrong@")))
    expect(problem).toContain("a proxy refuses access with this user and password");
  onTestFinished(setGlobalProxyFromEnv({ HTTP_PROXY: url }));
  for (const problem of await callWithEachClient("http://member.invalid"))
    expect(problem).toContain(`the proxy ${url}; expected its user and password in HTTP_PROXY`);
});

test("a server with an unknown authority is not retried, and the error says how to trust it", async () => {
  const authority = await createAuthority("CN=company");
  const leaf = await authority.issue({ subject: "CN=localhost", isForServers: true });
  const url = `https://127.0.0.1:${await listenLocally(createSecureServer(leaf))}`;
  const call = openClient([url], undefined).service().call("GET /flags", { timeoutMs: 3_600_000 });
  await expect(call).rejects.toThrow("name the file of its root in NODE_EXTRA_CA_CERTS");
});

test("an intermediate authority is trusted by itself, and its sibling is not", async () => {
  resolveNamesTo("127.0.0.1");
  const root = await createAuthority("CN=company");
  const team = await createAuthority("CN=team", root.issuer);
  const sibling = await createAuthority("CN=sibling", root.issuer);
  const cacert = join(temporaryFolder(), "team.pem");
  writeFileSync(cacert, team.certificate);

  async function askServerOf(authority: typeof team) {
    const leaf = await authority.issue({ subject: "CN=member.invalid", isForServers: true });
    const cert = [leaf.cert, authority.certificate, root.certificate].join("\n");
    const server = createSecureServer({ cert, key: leaf.key }, ({ method }, response) =>
      response.writeHead(method === "GET" ? 404 : 200).end('{"header": {}}'),
    );
    const url = `https://member.invalid:${await listenLocally(server)}`;
    const etcd = await openEtcd({ url, pin: null, user: null, cacert });
    onTestFinished(etcd.close);
    const pccs = { url, certificate: team.certificate, timeoutMs: patienceMs };
    return [
      await etcd.request("kv/range", {}).catch(describeError),
      await fetchCollateral(model, pccs).catch(describeError),
    ];
  }

  expect(await askServerOf(team)).toEqual([{ header: {} }, expect.stringContaining("status 404")]);
  const untrusted = expect.stringContaining("self-signed certificate in certificate chain");
  expect(await askServerOf(sibling)).toEqual([untrusted, untrusted]);
});
