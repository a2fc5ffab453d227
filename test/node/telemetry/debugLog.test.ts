import { expect, onTestFinished, test } from "vitest";
import { startHttp } from "../../../node/src/http/server.ts";
import { withCallLogging, withCountLogging } from "../../../node/src/telemetry/debugLog.ts";
import { createLogger } from "../../../node/src/telemetry/logger.ts";
import { fixture } from "../http/fixture.ts";

test("debug lines cover each call and command, and contain no key, value or token", async () => {
  const lines: string[] = [];
  const log = createLogger({ level: "debug", destination: { write: (line) => lines.push(line) } });
  const appOptions = fixture();
  const http = await startHttp({
    ...appOptions,
    service: withCallLogging(appOptions.service, log),
    count: withCountLogging(appOptions.count, log),
    log,
    logsRequests: true,
    host: "127.0.0.1",
    port: 0,
    tls: null,
    drainMs: 0,
  });
  onTestFinished(http.close);
  const sendRequest = (path: string, init?: RequestInit) =>
    fetch(`http://127.0.0.1:${http.port}${path}`, init);
  const encoded = btoa("hidden");
  await sendRequest("/v3/kv/put", {
    method: "POST",
    body: JSON.stringify({ key: encoded, value: encoded }),
  });
  await sendRequest("/increment", { method: "POST", headers: { "x-request-id": "mine" } });
  await sendRequest("/flags/hidden?hidden=hidden", { headers: { authorization: "hidden" } });
  await sendRequest("/hidden");
  await expect.poll(() => lines.filter((line) => line.includes("a request was")).length).toBe(4);
  expect(lines.map((line) => JSON.parse(line))).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ grpc_method: "Put", grpc_code: "OK" }),
      expect.objectContaining({ kind: "service/counter", index: expect.any(Number) }),
      expect.objectContaining({ route: "/increment", status: 200, requestId: "mine" }),
      expect.objectContaining({ route: "/flags/{name}" }),
      expect.objectContaining({ route: "other", status: 404 }),
    ]),
  );
  expect(lines.join()).not.toMatch(new RegExp(`hidden|${encoded}`));
});
