import { createServer, type RequestListener } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import {
  createEngineClient,
  decodeOutput,
} from "../../../../../node/src/optional/deployments/member/engine.ts";
import { findWorkloadHost } from "../../../../../node/src/optional/deployments/member/findWorkloadHost.ts";
import { createNetworks } from "../../../../../node/src/optional/deployments/member/networks.ts";
import { temporaryFolder } from "../../../../support/folders.ts";
import { patienceMs } from "../../../../support/patience.ts";

async function startFakeEngine(listener: RequestListener): Promise<string> {
  const folder = temporaryFolder();
  const socket = join(folder, "engine.sock");
  const server = createServer(listener);
  await new Promise<void>((done) => server.listen(socket, done));
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return socket;
}

test("the client sends the request to the engine and returns its response", async () => {
  const socket = await startFakeEngine(async (request, response) => {
    const { method, url } = request;
    response.end(JSON.stringify({ method, url, body: (await request.toArray()).join("") }));
  });
  const call = { query: { filters: '{"label":["a=b&c"]}' }, body: { Image: "web" } };
  const result = await createEngineClient(socket).json("POST", "/containers/create", call);
  const url = "/containers/create?filters=%7B%22label%22%3A%5B%22a%3Db%26c%22%5D%7D";
  expect(result).toEqual({ method: "POST", url, body: '{"Image":"web"}' });
});

test("an engine error carries the engine's message", async () => {
  const socket = await startFakeEngine((_, response) =>
    response.writeHead(409).end('{"message":"port is already allocated"}'),
  );
  const refused = { status: 409, message: "port is already allocated" };
  await expect(createEngineClient(socket).json("GET", "/info")).rejects.toMatchObject(refused);
});

test.each([
  [
    "breaks off",
    ({ socket }) => socket.destroy(),
    /^the engine at \/.*: socket hang up$/,
    patienceMs,
  ],
  ["says nothing", () => undefined, /^the engine at \/.*: no response for 50 ms$/, 50],
  [
    "responds with invalid JSON",
    (_, response) => response.end("<html>"),
    /GET \/info with invalid JSON$/,
    patienceMs,
  ],
] satisfies [string, RequestListener, RegExp, number][])(
  "a Docker engine that %s counts as unreachable",
  async (_, handler, message, idleTimeoutMs) => {
    const engine = createEngineClient(await startFakeEngine(handler));
    const call = engine.json("GET", "/info", { idleTimeoutMs });
    await expect(call).rejects.toMatchObject({
      status: 0,
      message: expect.stringMatching(message),
    });
  },
);

test("a missing Docker socket counts as unreachable, and a server that is not a Docker engine provides no capacity", async () => {
  const call = createEngineClient("/nowhere/engine.sock").json("GET", "/info");
  await expect(call).rejects.toMatchObject({
    status: 0,
    message: expect.stringContaining("ENOENT"),
  });
  const socket = await startFakeEngine((_, response) => response.end('{"NCPU":"two"}'));
  const owner = { endpoint: "http://127.0.0.1:8081", folder: "/data" };
  await expect(findWorkloadHost(socket, owner)).rejects.toThrow("is not a container engine");
});

test("response bytes beyond the limit are dropped", async () => {
  const socket = await startFakeEngine((_, response) => response.end("a".repeat(1_000_000)));
  expect(await createEngineClient(socket).bytes("GET", "/logs", {}, 10)).toEqual(
    Buffer.from("a".repeat(10)),
  );
});

test("container output is decoded from frames, including a truncated one", () => {
  const frame = (stream: number, text: string, length = text.length) =>
    Buffer.from([stream, 0, 0, 0, 0, 0, 0, length, ...Buffer.from(text)]);
  const framed = Buffer.concat([frame(1, "one\n"), frame(2, "two\n"), frame(1, "thr", 6)]);
  expect(decodeOutput(framed)).toBe("one\ntwo\nthr");
  expect(decodeOutput(framed.subarray(0, 15))).toBe("one\n");
});

test.each([
  [null, 819],
  [100, 100],
  [5_000, 1_024],
])(
  "a member with 1024 MB and the capacity setting %j offers %i MB",
  async (configuredMb, memoryMb) => {
    const socket = await startFakeEngine(({ url = "" }, response) => {
      response.statusCode = url.startsWith("/containers/") ? 404 : 200;
      response.end(JSON.stringify({ NCPU: 2, MemTotal: 2 ** 30 }));
    });
    const found = await findWorkloadHost(
      socket,
      { endpoint: "http://a", folder: "/" },
      configuredMb,
    );
    expect(found.capacity).toEqual({ cpu: 2, memoryMb });
  },
);

test("Podman is refused", async () => {
  const socket = await startFakeEngine(({ url }, response) => {
    const version = { Components: [{ Name: "Podman Engine", Version: "4.3.1" }] };
    response.end(JSON.stringify(url === "/version?" ? version : { NCPU: 2, MemTotal: 2 ** 30 }));
  });
  const found = findWorkloadHost(socket, { endpoint: "http://127.0.0.1:1", folder: "/" });
  await expect(found).rejects.toThrow(/is Podman, .*; expected Docker's Engine$/);
});

test("a network is refused if the engine dropped one of its options", async () => {
  const networks: object[] = [];
  const socket = await startFakeEngine(({ method }, response) => {
    if (method === "POST") networks.push({ Name: "dstack-cluster-a-closed", Options: {} });
    response.end(JSON.stringify(method === "POST" ? { Id: "1" } : networks));
  });
  const { ensureNetwork } = createNetworks(createEngineClient(socket), "a", "node=a");
  // The second time the network is there already.
  for (const _ of [1, 2]) {
    await expect(ensureNetwork({ egress: false })).rejects.toThrow(
      "enable_icc=false; that option is required",
    );
  }
  expect(networks).toHaveLength(1);
});

test("a replica with `uses` but without egress sends packets from an address that gets no replies", async () => {
  const networks: object[] = [];
  const socket = await startFakeEngine(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    if (request.method === "POST") networks.push(JSON.parse(body));
    response.end(JSON.stringify(networks));
  });
  const { ensureNetwork } = createNetworks(createEngineClient(socket), "a", "node=a");
  expect(await ensureNetwork({ egress: false, uses: ["api"] })).toBe("dstack-cluster-a-linked");
  expect(await ensureNetwork({ egress: true, uses: ["api"] })).toBe("dstack-cluster-a-open");
  const source = { "com.docker.network.host_ipv4": "192.0.0.8" };
  expect(networks[0]).toMatchObject({ Options: source });
  expect(networks[1]).not.toMatchObject({ Options: source });
});
