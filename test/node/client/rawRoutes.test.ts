import { expect, test, vi } from "vitest";
import { createClient } from "../../../node/client/index.ts";
import { service } from "../../../node/src/framework/service.ts";
import { createApp } from "../../../node/src/http/app.ts";
import { fixture } from "../http/fixture.ts";
import { a, unreachable } from "./members.ts";

test.each([
  [{}, 1, { outcome: "indefinite", idempotencyKey: null }],
  [{ repeatable: true }, 2, { sent: true }],
])("a raw route with %j runs %i times if a response is lost", async (options, runs, result) => {
  const send = vi.fn(async () => Response.json({ sent: true }));
  const mailer = service("mailer", {}).raw("POST /send", { open: true, ...options }, send);
  const app = createApp({
    ...fixture({ getServiceContext: () => ({}) as never }),
    services: [mailer],
  });
  const fetch: typeof globalThis.fetch = async (url, init) => {
    const response = await app.request(String(url), init);
    const isFirstRun = init?.method === "POST" && send.mock.calls.length === 1;
    return isFirstRun ? unreachable() : response;
  };
  const call = createClient({ members: [a], fetch })
    .service()
    .call("POST /send");
  expect(await call.catch((error: unknown) => error)).toMatchObject(result);
  expect(send).toHaveBeenCalledTimes(runs);
});
