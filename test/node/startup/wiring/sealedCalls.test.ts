/** With `SITES`, the public port serves calls that the gateway can neither read, change nor repeat. */
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { recoverMessageAddress } from "viem";
import { expect, onTestFinished, test } from "vitest";
import { memberWord } from "../../../../node/src/framework/memberWord.ts";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { listRoutes } from "../../../../node/src/http/routes/table.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import { writeRequest } from "../../../../node/src/sealed/binaryHttp.ts";
import { sealChunkedRequest } from "../../../../node/src/sealed/chunks.ts";
import { sealedBytesMax, sealRequest } from "../../../../node/src/sealed/encapsulation.ts";
import {
  keyStatementText,
  type SealedKey,
  sealedKeyPurpose,
} from "../../../../node/src/sealed/keyStatement.ts";
import { loadAliases } from "../../../../node/src/services/load.ts";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { loadConfiguredServices } from "../../../../node/src/startup/services.ts";
import { freePort } from "../../../support/processes.ts";
import { callSealed, fetchSealedKey, postSealed, sealRoute } from "../../../support/sealedCalls.ts";
import { createTestBed, until, useSimulator, type Variables } from "./testBed.ts";

const simulator = await useSimulator();
const SERVICES = join(import.meta.dirname, "../../../support/services/stall.ts");
const site = "https://page.example";
const asStream = { headers: { accept: "text/event-stream" } };

async function serveSealed(given: Variables = {}, adapters: Partial<Adapters> = {}) {
  const bed = createTestBed(simulator);
  const PUBLIC_PORT = `${await freePort()}`;
  const variables = { ROOT_PASSWORD: "none", SERVICES, SITES: site, PUBLIC_PORT, ...given };
  const url = `http://127.0.0.1:${PUBLIC_PORT}`;
  async function start() {
    const node = await bed.start(variables, { adapters });
    await until(() => fetch(`${url}/sealed`));
    return node;
  }
  const read = async (...args: [route: string, content?: Parameters<typeof callSealed>[2]]) =>
    (await callSealed(url, ...args)).json();
  return { bed, url, start, read, node: await start() };
}

function formatPost(sealed: Uint8Array, headers = ""): Buffer {
  const head = `POST /sealed HTTP/1.1\r\nhost: a\r\n${headers}content-length: ${sealed.length}\r\n\r\n`;
  return Buffer.concat([Buffer.from(head), sealed]);
}

test("SITES: the member signs its key, and serves commands, queries, raw routes and watches to it", async () => {
  const { node, url, read } = await serveSealed();
  const key = (await (await fetch(`${url}/sealed`)).json()) as SealedKey;
  const { chain } = (await node.request("GET /status")).body as {
    chain: { id: number; contract: string };
  };
  const text = keyStatementText({
    chainId: chain.id,
    contract: chain.contract.toLowerCase(),
    ...key,
  });
  const signer = await recoverMessageAddress({
    message: memberWord(sealedKeyPurpose, text),
    signature: key.signature as `0x${string}`,
  });
  expect(signer.toLowerCase()).toBe(key.member);

  const watch = (await callSealed(url, "GET /wares", asStream)).body
    ?.pipeThrough(new TextDecoderStream())
    .getReader();
  expect((await watch?.read())?.value).toContain("event: state");
  expect(await read("POST /wares")).toEqual({ count: 1, caller: null });
  expect((await watch?.read())?.value).toContain("a secret ware");
  await watch?.cancel();
  expect(await read("GET /wares/a%20b")).toEqual({ id: "a b" });
  const large = { body: "x".repeat(1_000_000), headers: { "content-length": "1" } };
  expect(await read("POST /echo", large)).toMatchObject({
    length: 1_000_000,
    address: "127.0.0.1",
  });
  expect((await fetch(`${url}/wares`)).status).toBe(404);
  expect((await node.request("GET /sealed")).status).toBe(404);
});

test("without SITES, the public port has no key", async () => {
  const { url } = await serveSealed({ SITES: "", PUBLIC_ROUTES: "GET /status" });
  expect((await fetch(`${url}/sealed`)).status).toBe(404);
});

test("only the pages of SITES may call, also while permissions are off, and another page can read why not", async () => {
  const { url } = await serveSealed({ ROOT_PASSWORD: "", CORS_ORIGINS: "https://admin.example" });
  const key = await fetchSealedKey(url);
  const post = async (origin: string) => {
    const { sealed } = await sealRoute(key, "POST /wares", { headers: { origin } });
    return await fetch(`${url}/sealed`, { method: "POST", body: sealed, headers: { origin } });
  };
  const [listed, other] = [await post(site), await post("https://admin.example")];
  expect([listed.status, other.status]).toEqual([200, 403]);
  expect(await other.text()).toContain(`SITES (${site})`);
  for (const { headers } of [listed, other])
    expect(headers.get("access-control-allow-origin")).toBe("*");
  expect(await (await callSealed(url, "GET /wares")).json()).toEqual({ 0: "a secret ware" });
});

test("no route of the node, of etcd or of a built-in service is served inside, unless PUBLIC_ROUTES lists it", async () => {
  const { node, url } = await serveSealed({
    ROOT_PASSWORD: "",
    PUBLIC_ROUTES: "GET /counter",
    SERVICES_ON: "all",
  });
  const services = await loadConfiguredServices(node.config, null);
  const all = listRoutes({ services, aliases: await loadAliases(services) }, () =>
    Response.error(),
  );
  expect(
    all.filter(
      ({ declared }) => declared?.definition.name !== "stall" && declared?.call.options.open,
    ).length,
  ).toBeGreaterThan(10);
  const routes = all
    .filter(({ declared }) => declared?.definition.name !== "stall")
    .map(({ method, path }) => `${method} ${path.replace(/\{\w+\}/g, "1")}`);
  const served = [];
  for (const route of [
    ...routes,
    "POST /v3/kv/put",
    "POST /sealed",
    "GET /wares/hidden",
    "GET /wares/%68idden",
  ]) {
    const response = await callSealed(url, route);
    await response.arrayBuffer();
    if (response.status !== 404) served.push(route);
  }
  expect(served).toEqual(["GET /counter"]);
});

test("a login of the store has no effect inside", async () => {
  const { node, url } = await serveSealed({ ROOT_PASSWORD: await hashPassword("right") });
  const login = await node.request("POST /v3/auth/authenticate", {
    name: "root",
    password: "right",
  });
  const headers = { authorization: (login.body as { token: string }).token };
  for (const route of ["POST /wares", "POST /echo"]) {
    const text = await (await callSealed(url, route, { headers })).text();
    expect(text).not.toContain("root");
    expect(text).not.toContain(headers.authorization);
  }
});

test("an invalid request inside gets a sealed refusal", async () => {
  const { url, read } = await serveSealed();
  const malformed = [
    "GET wares",
    "GET /wares/.\t.",
    "TRACE /wares",
    `GET /wares?${"a".repeat(20_000)}`,
  ];
  for (const route of malformed)
    expect(await read(route)).toMatchObject({ code: "request.malformed" });
  expect(await read("GET /wares/..")).toMatchObject({ code: "request.invalid" });
  expect(await read("POST /wares", { headers: { anchored: "0" } })).toMatchObject({ status: 400 });
  expect(await (await callSealed(url, "GET /wares")).json()).toEqual({});
});

test("the gateway and the metrics learn nothing from a call's route, status or content", async () => {
  const { node, url } = await serveSealed();
  const key = await fetchSealedKey(url);
  const seen = [];
  for (const route of ["POST /wares", "POST /echo", "GET /wares", "GET /nowhere"]) {
    const { sealed } = await sealRoute(key, route);
    const outer = await postSealed(url, sealed);
    const body = await outer.bytes();
    expect(Buffer.concat([sealed, body]).includes("ware")).toBe(false);
    const headers = [...outer.headers].filter(([name]) => !["date", "x-request-id"].includes(name));
    seen.push(JSON.stringify([sealed.length, outer.status, headers, body.length]));
  }
  expect(new Set(seen).size).toBe(1);
  expect((await node.request("GET /metrics")).text).not.toMatch(/\/wares|\/echo/);
});

test("a request that is changed, cut off, replayed or of the other protocol is not executed", async () => {
  const { url, read } = await serveSealed();
  const key = await fetchSealedKey(url);
  const { sealed } = await sealRoute(key, "POST /wares");
  const send = async (bytes: Uint8Array<ArrayBuffer>) => (await postSealed(url, bytes)).status;
  const oblivious = (await sealRequest(key, new Uint8Array(9))).sealed;
  const changed = sealed.with(60, (sealed[60] ?? 0) ^ 1);
  for (const bytes of [
    changed,
    sealed.slice(0, -1),
    sealed.slice(0, 40),
    new Uint8Array(),
    oblivious,
  ])
    expect(await send(bytes)).toBe(400);
  expect(await send(new Uint8Array(sealedBytesMax + 1))).toBe(413);
  const copies = await Promise.all([send(sealed), send(sealed), send(sealed)]);
  expect(copies.toSorted()).toEqual([200, 400, 400]);
  expect(await read("POST /wares")).toMatchObject({ count: 2 });
});

test("after a restart, a member opens no request to its old key", async () => {
  const { node, url, start, read } = await serveSealed();
  const { sealed } = await sealRoute(await fetchSealedKey(url), "POST /wares");
  await node.stop();
  await start();
  await fetchSealedKey(url);
  expect((await postSealed(url, sealed)).status).toBe(400);
  expect(await read("GET /wares/a")).toEqual({ id: "a" });
});

test("a silent stream is freed when its page disconnects", async () => {
  const { url, read } = await serveSealed();
  const stream = await callSealed(url, "GET /streams/silent");
  expect(await read("GET /streams")).toBe(1);
  await stream.body?.cancel();
  await until(async () => expect(await read("GET /streams")).toBe(0));
});

test("a stream does not keep its request in memory", async () => {
  const { node, url } = await serveSealed();
  setFlagsFromString("--expose-gc");
  const collectGarbage: () => void = runInNewContext("gc");
  const measureMebibytes = () => {
    collectGarbage();
    return process.memoryUsage().arrayBuffers / 2 ** 20;
  };
  const key = await fetchSealedKey(url);
  const request = writeRequest({
    method: "GET",
    scheme: "https",
    authority: "",
    path: "/wares",
    fields: Object.entries(asStream.headers),
    body: new Uint8Array(),
  });
  const before = measureMebibytes();
  for (let count = 0; count < 32; count += 1) {
    const { sealed } = await sealChunkedRequest(key, Buffer.concat([request], 1_000_000));
    const socket = connect(node.config.publicPort, "127.0.0.1").on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    socket.write(formatPost(sealed));
    expect(String(await once(socket, "data"))).toMatch(/^HTTP\/1.1 200/);
  }
  await until(() => expect(measureMebibytes() - before).toBeLessThan(16));
});

test("a page that stops reading loses its connection, and its stream is freed", async () => {
  const startHttp: Adapters["startHttp"] = (options) =>
    realAdapters.startHttp({ ...options, limits: { ...httpLimits, readTimeoutMs: 50 } });
  const { node, url, read } = await serveSealed({}, { startHttp });
  const { sealed } = await sealRoute(await fetchSealedKey(url), "GET /streams/endless");
  const socket = connect(node.config.publicPort, "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  socket.write(formatPost(sealed));
  await once(socket, "readable");
  await until(async () => expect(await read("GET /streams")).toBe(0));
});

test("a connection has only one sealed call at a time", async () => {
  const { node, url, read } = await serveSealed();
  const key = await fetchSealedKey(url);
  const [first, second] = [
    await sealRoute(key, "POST /wares"),
    await sealRoute(key, "POST /wares"),
  ];
  const socket = connect(node.config.publicPort, "127.0.0.1");
  socket.write(
    Buffer.concat([formatPost(first.sealed), formatPost(second.sealed, "connection: close\r\n")]),
  );
  expect((await readText(socket)).match(/HTTP\/1.1 \d+/g)).toEqual([
    "HTTP/1.1 200",
    "HTTP/1.1 503",
  ]);
  expect(await read("POST /wares")).toMatchObject({ count: 2 });
});

test("sealed calls share the member's limit on calls, and the refusal is sealed", async () => {
  const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const callLimits = { callsMin: 1, callsInitial: 1, callsMax: 1, targetMs: 150, intervalMs: 100 };
  const startHttp: Adapters["startHttp"] = ({ service, ...options }) => {
    const command: typeof service.command = async (...args) => {
      arrived.resolve();
      await released.promise;
      return await service.command(...args);
    };
    return realAdapters.startHttp({ ...options, callLimits, service: { ...service, command } });
  };
  const { read } = await serveSealed({}, { startHttp });
  const first = read("POST /wares");
  await arrived.promise;
  expect(await read("POST /wares")).toMatchObject({ code: "overloaded", outcome: "definite" });
  released.resolve();
  expect(await first).toMatchObject({ count: 1 });
});

test("a response whose source fails does not end as if it were whole", async () => {
  const { url } = await serveSealed();
  await expect(
    callSealed(url, "GET /streams/failing").then((inner) => inner.text()),
  ).rejects.toThrow();
});

test("sealed and plain watches share the port's limit, and calls go on beyond it", async () => {
  const startHttp: Adapters["startHttp"] = (options) =>
    realAdapters.startHttp({ ...options, limits: { ...httpLimits, publicStreamsMax: 2 } });
  const { url, read } = await serveSealed({ PUBLIC_ROUTES: "GET /wares" }, { startHttp });
  const streams = [
    await fetch(`${url}/wares`, asStream),
    await callSealed(url, "GET /wares", asStream),
  ];
  expect(streams.map(({ status }) => status)).toEqual([200, 200]);
  expect(await read("GET /wares", asStream)).toMatchObject({ status: 503, code: "overloaded" });
  expect(await read("POST /wares")).toMatchObject({ count: 1 });
  await streams[1]?.body?.cancel();
  await until(async () => expect((await fetch(`${url}/wares`, asStream)).status).toBe(200));
});

test("a command that the gateway holds back is refused, because its key may have been evicted", async () => {
  const { bed, url, read } = await serveSealed();
  bed.stepClock(0);
  const key = await fetchSealedKey(url);
  const headers = { "idempotency-key": "held" };
  const later = key.ticket.replace(/^\d+/, (ms) => `${Number(ms) + 8_000}`);
  const held = [key, { ...key, ticket: later }, { ...key, ticket: "" }];
  bed.stepClock(8_000);
  bed.setClockSpeed(1);
  for (const offer of held) {
    const { sealed, openResponse } = await sealRoute(offer, "POST /wares", { headers });
    const response = await openResponse((await postSealed(url, sealed)).body ?? expect.fail());
    expect(await response.json()).toMatchObject({
      status: 503,
      outcome: "definite",
      detail: expect.stringContaining("a new ticket"),
    });
  }
  await until(async () =>
    expect(await read("POST /wares", { headers })).toMatchObject({ count: 1 }),
  );
});
