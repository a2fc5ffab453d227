import { expect, test, vi } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { failing, fixture } from "../fixture.ts";

const secret = "mail-key-123";
const open = { open: true } as const;

function fail(): never {
  throw new Error(`cannot parse ${secret}`);
}

const shop = service("shop", { orders: table(z.string()) })
  .command("POST /orders", open, fail)
  .query("GET /orders/count", open, fail)
  .watch("GET /orders", fail, open)
  .raw("GET /orders/export", open, fail);

const requests = [
  ["a command", "/orders", { method: "POST" }],
  ["a query", "/orders/count", {}],
  ["a watch", "/orders", {}],
  ["a stream", "/orders", { headers: { accept: "text/event-stream" } }],
  ["a raw route", "/orders/export", {}],
] as const;

function createMember(hasPermissions: boolean) {
  const store = loneStore(hasPermissions ? { rootPassword: "its hash" } : {}, [shop]);
  const options = fixture({ store, getServiceContext: () => ({}) as never });
  const warn = vi.fn();
  return {
    warn,
    options: { ...options, log: { ...options.log, warn }, services: [shop], aliases: [] },
  };
}

test.each(requests)(
  "with permissions on, only the log has the exception of %s",
  async (_, path, init) => {
    const { options, warn } = createMember(true);
    const text = await (await createApp(options).request(path, init)).text();
    expect(JSON.parse(text)).toMatchObject({ status: 500, code: "command.failed" });
    expect(text).not.toContain(secret);
    expect(JSON.stringify(warn.mock.calls)).toContain(secret);
  },
);

test.each(requests)(
  "with permissions off, the response has the exception of %s",
  async (_, path, init) => {
    const response = await createApp(createMember(false).options).request(path, init);
    expect(await response.json()).toMatchObject({
      status: 500,
      detail: expect.stringContaining(`shop: cannot parse ${secret}`),
    });
  },
);

test("an alias of a command withholds what the leader has reported", async () => {
  const { options } = createMember(true);
  const { service: member } = options;
  const app = createApp({
    ...options,
    service: { ...member, ...failing({ code: "command.failed", reason: secret }) },
    aliases: [{ route: "POST /buy", to: "POST /orders" }],
  });
  const response = await app.request("/buy", { method: "POST" });
  expect(response.status).toBe(500);
  expect(await response.text()).not.toContain(secret);
});
