import { setGlobalProxyFromEnv } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
  withoutSecrets,
} from "../../../../node/src/chain/endpoints/rpc.ts";
import { createTlsIdentity } from "../../../../node/src/transport/identity.ts";
import { patienceMs } from "../../../support/patience.ts";
import { listenLocally } from "../../../support/servers.ts";

const apiKey = "key-0123456789";

/** An endpoint whose connections are passed to `serve` as raw sockets. */
async function startRawEndpoint(serve: (socket: Socket) => void): Promise<Endpoint> {
  const server = createServer((socket) => {
    socket.on("error", () => undefined);
    serve(socket);
  });
  const port = await listenLocally(server);
  return createRpcEndpoint(`http://user:secret@127.0.0.1:${port}/v3/${apiKey}`, 0, patienceMs);
}

const http = (body: string, headers = "") =>
  `HTTP/1.1 200 OK\r\ncontent-length: ${Buffer.byteLength(body)}\r\n${headers}\r\n${body}`;
const result = (value: unknown) => http(JSON.stringify({ jsonrpc: "2.0", id: 1, result: value }));

test("an idle connection that the endpoint closed does not fail the call", async () => {
  let connections = 0;
  const endpoint = await startRawEndpoint((socket) => {
    connections += 1;
    let requests = 0;
    socket.on("data", () => {
      requests += 1;
      if (requests === 1) socket.write(result(connections));
      else socket.resetAndDestroy();
    });
  });

  expect(await endpoint.call("one", [])).toBe(1);
  expect(await endpoint.call("two", [])).toBe(2);
});

test("an endpoint that closes every connection is unreachable", async () => {
  const endpoint = await startRawEndpoint((socket) =>
    socket.on("data", () => socket.resetAndDestroy()),
  );
  await expect(endpoint.call("eth_chainId", [])).rejects.toThrow(/eth_chainId: .*ECONNRESET/);
});

test("RPC endpoints are called through the HTTP proxy that is set in the environment", async () => {
  const requestLines: string[] = [];
  const proxy = createServer((socket) => {
    socket.on("data", (data) => {
      requestLines.push(data.toString().split("\r\n")[0] ?? "");
      socket.write(result("0x1"));
    });
  });
  const port = await listenLocally(proxy);
  onTestFinished(setGlobalProxyFromEnv({ http_proxy: `http://127.0.0.1:${port}` }));
  const endpoint = createRpcEndpoint("http://chain.invalid/v3", 0, patienceMs);
  expect(await endpoint.call("eth_chainId", [])).toBe("0x1");
  expect(requestLines).toEqual(["POST http://chain.invalid/v3 HTTP/1.1"]);
});

test("a host that responds in an endpoint's place, with its own certificate, gets no request", async () => {
  const { certificate: cert, privateKey } = await createTlsIdentity("127.0.0.1");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const paths: unknown[] = [];
  const server = createHttpsServer({ cert, key }, ({ url }, response) => {
    paths.push(url);
    response.end(JSON.stringify({ jsonrpc: "2.0", id: 1, result: "0x1" }));
  });
  const url = `https://127.0.0.1:${await listenLocally(server)}`;
  await expect(createRpcEndpoint(url, 0, patienceMs).call("eth_chainId", [])).rejects.toThrow(
    /self.signed/i,
  );
  expect(paths).toEqual([]);
});

test("a truncated response makes the endpoint unreachable", async () => {
  const endpoint = await startRawEndpoint((socket) => {
    socket.on("data", () => socket.end('HTTP/1.1 200 OK\r\ncontent-length: 99\r\n\r\n{"result":1'));
  });
  await expect(endpoint.call("eth_chainId", [])).rejects.toThrow(/eth_chainId: aborted/);
});

test("a 101 Switching Protocols response fails the call at once", async () => {
  const upgrade =
    "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: other\r\n\r\n";
  const endpoint = await startRawEndpoint((socket) =>
    socket.on("data", () => socket.write(upgrade)),
  );
  await expect(endpoint.call("eth_chainId", [])).rejects.toThrow("without an HTTP response");
});

test("an endless response is cut off", async () => {
  const chunk = `100000\r\n${"a".repeat(0x100000)}\r\n`;
  const endpoint = await startRawEndpoint((socket) => {
    const writeChunks = () => {
      while (socket.writable && socket.write(chunk));
    };
    socket.on("data", () => {
      socket.write("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n");
      writeChunks();
    });
    socket.on("drain", writeChunks);
  });
  await expect(endpoint.call("eth_chainId", [])).rejects.toThrow("exceeds 2097152 bytes");
});

test("a response with too many JSON values is not parsed", async () => {
  const [block, brackets] = [Array.from({ length: 20_000 }, () => `0x${"ab".repeat(32)}`), "[],"];
  const responses = [result(block), http(`{"result":[${brackets.repeat(40_000)}0]}`)];
  const endpoint = await startRawEndpoint((socket) => {
    socket.on("data", () => socket.write(responses.shift() ?? ""));
  });
  expect(await endpoint.call("eth_getBlockByNumber", [])).toHaveLength(20_000);
  await expect(endpoint.call("eth_call", [])).rejects.toThrow("has more than 32768 values");
});

test("an RPC error keeps its code, message and revert data, even if the data is nested", async () => {
  const errors = [
    { code: 3, message: "execution reverted", data: "0xabcd" },
    { code: -32_000, message: "reverted", data: { data: "0xabcd" } },
    { code: -32_601, message: "no such method" },
    { code: 7, message: "odd", data: 12 },
  ];
  const endpoint = await startRawEndpoint((socket) => {
    socket.on("data", () => socket.write(http(JSON.stringify({ error: errors[0] }))));
  });

  for (const expected of ["0xabcd", "0xabcd", null, null]) {
    const refusal: unknown = await endpoint.call("eth_call", []).catch((error: unknown) => error);
    const { code, message } = errors.shift() ?? { code: 0, message: "" };
    expect(refusal).toBeInstanceOf(RpcRefusal);
    expect(refusal).toMatchObject({ code, message, revertData: expected });
  }
});

test("error messages contain neither the URL's credentials nor its path, which may contain an API key", async () => {
  const endpoint = await startRawEndpoint((socket) => socket.destroy());
  const error: unknown = await endpoint.call("eth_chainId", []).catch((reason: unknown) => reason);
  expect(`${endpoint.name} ${String(error)} ${JSON.stringify(error)}`).not.toMatch(/secret|v3|key/);
  expect(endpoint.name).toMatch(/^rpc 1 \(127\.0\.0\.1:\d+\)$/);
});

test.each([
  ["plain text", "401 Unauthorized", "\u001b[2Jwrong\n  key", '"\\u001b[2Jwrong key"'],
  ["an HTML page", "404 Not Found", "<html><title>404</title>\n<p>no page", '"404 no page"'],
  ["other JSON", "429 Too Many", '{"message":"slow down"}', '"{"message":"slow down"}"'],
  ["nothing", "301 Moved", "", "nothing"],
])(
  "a response with %s instead of JSON-RPC is reported with its HTTP status",
  async (_, status, body, reported) => {
    const head = `HTTP/1.1 ${status}\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n`;
    const endpoint = await startRawEndpoint((socket) =>
      socket.on("data", () => socket.end(head + body)),
    );
    const expected = `eth_chainId: status ${status.slice(0, 3)}, and the body is not JSON-RPC: ${reported}`;
    await expect(endpoint.call("eth_chainId", [])).rejects.toThrow(expected);
  },
);

test("a response that repeats the URL or is very long is redacted and truncated in the error", async () => {
  const body = `no /v3/${apiKey} for user:secret ${"and so on ".repeat(1_000)}`;
  const endpoint = await startRawEndpoint((socket) =>
    socket.on("data", () => socket.end(http(body))),
  );
  const error: unknown = await endpoint.call("eth_chainId", []).catch((reason: unknown) => reason);
  expect(String(error)).toContain(
    'status 200, and the body is not JSON-RPC: "no /v3/… for …:… and so on',
  );
  expect(String(error)).not.toMatch(/secret|0123/);
  expect(String(error).length).toBeLessThan(300);
});

test("an API key that the endpoint repeats in its error is redacted", async () => {
  const message = `project ${apiKey} has had its share for today`;
  const endpoint = await startRawEndpoint((socket) =>
    socket.on("data", () => socket.write(http(JSON.stringify({ error: { code: 1, message } })))),
  );
  await expect(endpoint.call("eth_chainId", [])).rejects.toThrow(
    "project … has had its share for today",
  );
});

test.each([
  ["keeps words that contain the user's name", "superuser users: user", "superuser users: …"],
  ["stays on one line", "no\nAll checks passed.", "no\\u000aAll checks passed."],
])("an endpoint's error %s", async (_, message, shown) => {
  const endpoint = await startRawEndpoint((socket) =>
    socket.on("data", () => socket.write(http(JSON.stringify({ error: { code: 1, message } })))),
  );
  await expect(endpoint.call("eth_chainId", [])).rejects.toThrow(shown);
});

test.each([
  ["a percent-encoded URL", "hunter2", "%2F%2Fanna%3Ahunter2%40host", "%2F%2F…%3A…%40host"],
  ["JSON's escapes", "hunter2", "no:\\nhunter2 \\u0022hunter2", "no:\\n… \\u0022…"],
  ["an error, if it contains the user's name", "anna-of-the-north", "no anna-of-the-north", "no …"],
])("a password is redacted in %s", (_, password, text, shown) => {
  expect(withoutSecrets(text, new URL(`https://anna:${password}@host`))).toBe(shown);
});

test("a list of any length can be read item by item, and the reader may stop early", async () => {
  const logs = Array.from({ length: 20_000 }, (_, at) => ({ data: "0x".padEnd(200, "0"), at }));
  const endpoint = await startRawEndpoint((socket) =>
    socket.on("data", () => socket.write(result(logs))),
  );
  await expect(endpoint.call("eth_getLogs", [])).rejects.toThrow("exceeds");
  for (const itemsMax of [3, logs.length + 1]) {
    const received: unknown[] = [];
    const response = await endpoint.call(
      "eth_getLogs",
      [],
      (item) => received.push(item) < itemsMax,
    );
    expect(response).toEqual([]);
    expect(received).toEqual(logs.slice(0, itemsMax));
  }
});
