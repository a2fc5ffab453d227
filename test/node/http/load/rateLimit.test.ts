import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { expect, test } from "vitest";
import { service } from "../../../../node/src/framework/service.ts";
import { createRateLimit } from "../../../../node/src/http/load/rateLimit.ts";
import { fixture } from "../fixture.ts";

const rooms = service("rooms", {}).query("GET /seats/:seat", () => null);
const node = { service: fixture().service, services: [rooms] };
const frozenClock = { nowMs: () => 0, pause: () => Promise.reject(new Error("nobody is to wait")) };
const requestFrom = (remoteAddress: string, url = "/status", headers = {}) =>
  ({ url, headers, socket: { remoteAddress } }) as unknown as IncomingMessage;

test("each address has its own request count, which resets every second", () => {
  let nowMs = 5_000;
  const { check: checkLimit } = createRateLimit(2, node, {
    ...frozenClock,
    nowMs: () => nowMs,
  });
  const isRefused = (address: string) => checkLimit(requestFrom(address)) !== null;
  expect([1, 2, 3].map(() => isRefused("192.0.2.1"))).toEqual([false, false, true]);
  expect(isRefused("192.0.2.2")).toBe(false);
  nowMs += 999;
  expect(checkLimit(requestFrom("192.0.2.1"))).toMatchObject({ fault: { retryAfterMs: 1 } });
  nowMs += 1;
  expect(isRefused("192.0.2.1")).toBe(false);
});

test("requests for /health and /metrics do not count towards the rate limit", () => {
  const { check: checkLimit } = createRateLimit(1, node, frozenClock);
  const refusals = ["/health", "/health?_=1", "/metrics"].map((url) =>
    checkLimit(requestFrom("a", url)),
  );
  expect(refusals).toEqual([null, null, null]);
});

test("visitors of a service do not use up their address's allowance for the node's routes", () => {
  const { check: checkLimit } = createRateLimit(2, node, frozenClock);
  const urls = [
    "/seats/a",
    "/seats/b?x=1",
    "/seats/c",
    "/v3/auth/authenticate",
    "/status",
    "/seats",
  ];
  const refused = urls.filter((url) => checkLimit(requestFrom("192.0.2.1", url)) !== null);
  expect(refused).toEqual(["/seats/c", "/seats"]);
});

test("a request with an invalid token counts towards its address's rate limit", async () => {
  const { check: checkLimit } = createRateLimit(1, node, frozenClock);
  const headers = { authorization: "Bearer made-up" };
  expect(await checkLimit(requestFrom("192.0.2.1", "/status", headers))).toBeNull();
  expect(checkLimit(requestFrom("192.0.2.1"))).not.toBeNull();
});

const call = (remoteAddress: string, waitsForRateLimit = false) => ({
  token: undefined,
  socket: { remoteAddress } as Socket,
  waitsForRateLimit,
  signal: new AbortController().signal,
});

test("gRPC calls and HTTP requests share one rate limit, and the error says when to retry", async () => {
  const { admit, check: checkLimit } = createRateLimit(2, node, frozenClock);
  await admit(call("192.0.2.1"));
  expect(await checkLimit(requestFrom("192.0.2.1"))).toBeNull();
  const refused = { fault: { code: "request.tooMany", retryAfterMs: 1_000 } };
  await expect(admit(call("192.0.2.1"))).rejects.toMatchObject(refused);
  const message = expect.stringMatching(/at most 2 requests .* in 1000 ms$/);
  expect(await checkLimit(requestFrom("192.0.2.1"))).toMatchObject({ message });
});

test("a streaming call over the rate limit waits for the next second, and its messages count towards the limit", async () => {
  let nowMs = 0;
  const pause = async (ms: number) => {
    nowMs += ms;
  };
  const { admit, check: checkLimit } = createRateLimit(2, node, {
    nowMs: () => nowMs,
    pause,
  });
  await admit(call("192.0.2.1"));
  await admit(call("192.0.2.1"));
  const countMessage = await admit(call("192.0.2.1", true));
  expect(nowMs).toBe(1_000);
  countMessage();
  expect(checkLimit(requestFrom("192.0.2.1"))).not.toBeNull();
});
