import { expect, test } from "vitest";
import { openMarket } from "../../../../../scripts/optional/jobs/worker/market.ts";
import { serveHttp } from "../../../../support/servers.ts";

/** Routes that answer everyone. */
const publicRoutes = ["/status", "/members"];
const status = JSON.stringify({ chain: { id: 1, contract: `0x${"33".repeat(20)}` } });
const signer = `0x${"17".repeat(32)}`;

test("the authentication token is sent with every call that may need one", async () => {
  const requests: unknown[] = [];
  const member = await serveHttp(({ url, headers }, response) => {
    const [path = ""] = url?.split("?") ?? [];
    if (!publicRoutes.includes(path)) requests.push([path, headers.authorization]);
    response.setHeader("content-type", "application/json");
    response.end(status);
  });
  const market = await openMarket({ members: [member], signer, contract: null, token: "mine" });
  await market.call("GET /asked");
  await market.signedCall("POST /spoken");
  await market.proof("key");
  await market.raw("GET", "/raw", {});
  const paths = ["/asked", "/spoken", "/proof", "/raw"];
  expect(requests).toEqual(paths.map((path) => [path, "mine"]));
});

test("a refused file is not retried, but a missing file is requested from the next member", async () => {
  const attempts: string[] = [];
  const refusing = (code: number, detail: string) =>
    serveHttp(({ url = "" }, response) => {
      if (publicRoutes.includes(url)) return void response.end(status);
      attempts.push(detail);
      response.writeHead(code, { "content-type": "application/problem+json" });
      const problem = { status: code, code: "content.no", title: "No", outcome: "definite" };
      response.end(JSON.stringify({ ...problem, detail }));
    });
  const members = [await refusing(404, "not here"), await refusing(413, "too large")];
  members.push(await refusing(413, "too large here too"));
  const market = await openMarket({ members, signer, contract: null });
  const fetched = market.raw("GET", "/ipfs/any?by=me", {});
  await expect(fetched).rejects.toThrow(/^GET \/ipfs\/any: content.no: too large$/);
  expect(attempts).toEqual(["not here", "too large"]);
});

test("a file transfer waits while the members have no leader", async () => {
  let attempts = 0;
  const member = await serveHttp(({ url = "" }, response) => {
    if (publicRoutes.includes(url)) return void response.end(status);
    attempts += 1;
    if (attempts > 1) return void response.end("{}");
    response.writeHead(503, { "content-type": "application/problem+json" });
    response.end(JSON.stringify({ status: 503, code: "leader.none", title: "No leader" }));
  });
  const market = await openMarket({ members: [member], signer, contract: null });
  await market.raw("POST", "/api/v1/content", { body: new Uint8Array(1) });
  expect(attempts).toBe(2);
});

test("a signed call continues after a nonce that was used while the clock was ahead", async () => {
  const used = Date.now() + 86_400_000;
  const nonces: number[] = [];
  const member = await serveHttp(async (request, response) => {
    if (publicRoutes.includes(request.url ?? "")) return void response.end(status);
    const { nonce } = JSON.parse(Buffer.concat(await request.toArray()).toString()) as {
      readonly nonce: number;
    };
    nonces.push(nonce);
    response.setHeader("content-type", "application/problem+json");
    if (nonce > used) return void response.end("{}");
    const problem = { status: 409, code: "nonce.used", title: "No", outcome: "definite" };
    response.writeHead(409).end(JSON.stringify({ ...problem, last: used }));
  });
  const market = await openMarket({ members: [member], signer, contract: null });
  await market.signedCall("POST /api/v1/workers/heartbeat");
  expect(nonces).toEqual([expect.any(Number), used + 1]);
});

test("a file is fetched from the next member if one member accepts the request and then hangs", async () => {
  const stuck = await serveHttp(({ url = "" }, response) => {
    if (publicRoutes.includes(url)) response.end(status);
    else if (url === "/health") response.writeHead(503).end();
  });
  const serving = await serveHttp(({ url }, response) => {
    if (url === "/health") response.end('{"health":"true"}');
    else response.end(url === "/status" ? status : "file");
  });
  const market = await openMarket({ members: [stuck, serving], signer, contract: null });
  expect(Buffer.from(await market.raw("GET", "/ipfs/any", {})).toString()).toBe("file");
});
