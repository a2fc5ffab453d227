import { describe, expect, test } from "vitest";
import { call, exchange, send, startTestSimulator } from "../support.ts";

function post(path: string, body: string, length = Buffer.byteLength(body)): string {
  return [
    `POST ${path} HTTP/1.1`,
    "Host: localhost",
    "Content-Type: application/json",
    `Content-Length: ${length}`,
    "",
    body,
  ].join("\r\n");
}

/** Asks the server to close the connection after its response. */
function closing(request: string): string {
  return request.replace("\r\n", "\r\nConnection: close\r\n");
}

function split(message: string): { head: string; body: string } {
  const end = message.indexOf("\r\n\r\n");
  return { head: message.slice(0, end), body: message.slice(end + 4) };
}

describe("a response", () => {
  test("a response has a Content-Length, and is not chunked", async () => {
    const { socket } = await startTestSimulator();
    const { head, body } = split(await exchange(socket, closing(post("/Version", "{}"))));

    expect(head).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
    expect(head).toContain("Content-Type: application/json");
    expect(head).toContain(`Content-Length: ${body.length}`);
    expect(head.toLowerCase()).not.toContain("transfer-encoding");
  });

  test("a response leaves the connection open for the next request", async () => {
    const { socket } = await startTestSimulator();
    const request = post("/Version", "{}");
    const received = await exchange(socket, request + closing(request));

    expect(received.match(/HTTP\/1\.1 200 OK/g)).toHaveLength(2);
  });

  test("a response is compact JSON", async () => {
    const { socket } = await startTestSimulator();
    expect((await call(socket, "/Version")).text).toMatch(
      /^\{"version":"0\.5\.8","rev":"git:0+"\}$/,
    );
  });

  test("a response contains non-ASCII text as unescaped UTF-8", async () => {
    const name = "Grüße 🚀 \u007f";
    const { socket } = await startTestSimulator({
      appCompose: Buffer.from(JSON.stringify({ name })),
    });
    const { text, body } = await call(socket, "/Info");

    expect(text).toContain(name);
    expect(body).toMatchObject({ app_name: name });
  });

  test("the response to EmitEvent is the text null", async () => {
    const { socket } = await startTestSimulator();
    expect((await call(socket, "/EmitEvent", { event: "e", payload: "" })).text).toBe("null");
  });
});

describe("an error response", () => {
  test("an error response has status 400 and a pretty-printed error", async () => {
    const { socket } = await startTestSimulator();
    const { status, text } = await call(socket, "/GetKey", { algorithm: "rsa" });
    expect(status).toBe(400);
    expect(text).toBe('{\n  "error": "Unsupported algorithm"\n}');
  });

  test.each([
    ["/Foo", "Foo"],
    ["/DstackGuest.GetKey", "DstackGuest.GetKey"],
    ["/GpuInfo", "GpuInfo"],
    ["/constructor", "constructor"],
    ["/get%4Bey", "getKey"],
  ])("the error response for %s names the unknown method", async (path, name) => {
    const { socket } = await startTestSimulator();
    const { status, body } = await call(socket, path);
    expect({ status, body }).toEqual({
      status: 400,
      body: { error: `Service not found: ${name}` },
    });
  });

  test("the error response for a body over 10 MiB is sent after the body was read", async () => {
    const { socket } = await startTestSimulator();
    const reply = await send(socket, "POST", "/GetKey", Buffer.alloc(10 * 1024 * 1024 + 1, 32));
    expect(reply.status).toBe(400);
    expect(reply.body).toEqual({ error: "payload too large" });
  });

  test("bytes that are not HTTP get an error response, and the next client is served", async () => {
    const { socket } = await startTestSimulator();
    const { head, body } = split(await exchange(socket, "\x16\x03\x01 nonsense\r\n\r\n"));

    expect(head).toMatch(/^HTTP\/1\.1 400 Bad Request/);
    expect(head).toContain(`Content-Length: ${body.length}`);
    expect(JSON.parse(body).error).toContain("invalid HTTP request");
    expect((await call(socket, "/Version")).status).toBe(200);
  });
});

describe("a path without a service", () => {
  test.each(["/", "/a/b", "/prpc/Info", "/GetKey/", "/%zz"])(
    "the path %s returns 404",
    async (path) => {
      const { socket } = await startTestSimulator();
      expect((await call(socket, path)).status).toBe(404);
    },
  );

  test.each(["/Info", "/prpc/Info/", "/prpc"])(
    "the path %s returns 404 on the legacy socket",
    async (path) => {
      const { tappdSocket } = await startTestSimulator();
      expect((await call(tappdSocket, path)).status).toBe(404);
    },
  );

  test("every method other than GET and POST returns 404", async () => {
    const { socket } = await startTestSimulator();
    expect((await send(socket, "PUT", "/Version")).status).toBe(404);
  });
});

describe("a request", () => {
  test("a request without a body uses all defaults", async () => {
    const { socket } = await startTestSimulator();
    const empty = await send(socket, "POST", "/GetKey");
    const spelled = await call(socket, "/GetKey", { path: "", purpose: "", algorithm: "" });
    expect(empty.status).toBe(200);
    expect(empty.body).toEqual(spelled.body);
  });

  test("a GET request takes its arguments from the query string", async () => {
    const { socket } = await startTestSimulator();
    const got = await send(socket, "GET", "/GetKey?path=a%2Fb+c&purpose=p&algorithm=ed25519");
    const posted = await call(socket, "/GetKey", {
      path: "a/b c",
      purpose: "p",
      algorithm: "ed25519",
    });
    expect(got.status).toBe(200);
    expect(got.body).toEqual(posted.body);
  });

  test("a request whose Content-Length counts characters instead of bytes is truncated and rejected", async () => {
    const { socket } = await startTestSimulator();
    const body = JSON.stringify({ path: "ü" });
    const message = split(await exchange(socket, closing(post("/GetKey", body, body.length))));

    expect(message.head).toMatch(/^HTTP\/1\.1 400/);
    expect(JSON.parse(message.body).error).toContain("invalid request body");
  });

  test("a request that is followed by surplus bytes still gets its response", async () => {
    const { socket } = await startTestSimulator();
    const { head, body } = split(await exchange(socket, `${post("/Version", "{}")}"}surplus\r\n`));
    expect(head).toMatch(/^HTTP\/1\.1 200/);
    expect(JSON.parse(body)).toMatchObject({ version: "0.5.8" });
  });

  test.each([
    ["in its head", "POST /GetKey HTTP/1.1\r\nHost"],
    ["in its body", post("/GetKey", '{"path"', 100)],
  ])("a request that breaks off %s is refused, and the next client is served", async (_, bytes) => {
    const { socket } = await startTestSimulator();
    expect(await exchange(socket, bytes, true)).toMatch(/^HTTP\/1\.1 400/);
    expect((await call(socket, "/Version")).status).toBe(200);
  });
});
