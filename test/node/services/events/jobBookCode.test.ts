/** Requests to follow a job book, at a member whose RPC endpoint the test controls. */
import { expect, test, vi } from "vitest";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import type { At, Fields } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { events } from "../../../../node/src/services/events/index.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { fixture } from "../../http/fixture.ts";

const address = `0x${"b0".repeat(20)}`;

function createMember(rpc: At<Fields>["rpc"]) {
  const app = createApp(
    fixture({ getServiceContext: () => inMemory([]).at(events, "", rpc) as never }),
  );
  const url = (name: string) => `/api/v1/events/sources/${name}`;
  return {
    follow: (name: string) =>
      app.request(url(name), {
        method: "PUT",
        body: JSON.stringify({ address, events: ["event Paid()"], start_block: 0 }),
      }),
    isFollowed: async (name: string) => (await app.request(url(name))).ok,
  };
}

test("a job book is followed if it has code", async () => {
  const rpc = vi.fn(async () => "0x6080");
  const { follow } = createMember(rpc);
  expect((await follow("jobbook")).status).toBe(200);
  expect(rpc).toHaveBeenCalledWith("eth_getCode", [address, "latest"]);
});

test("a job book without code is refused, but other sources may be created later", async () => {
  const { follow, isFollowed } = createMember(async () => "0x");
  expect(await (await follow("jobbook")).json()).toMatchObject({
    status: 409,
    code: "source.noCode",
    detail: expect.stringContaining(`no contract at ${address}`),
  });
  expect(await isFollowed("jobbook")).toBe(false);
  expect((await follow("deploymentbook")).status).toBe(200);
});

test.each([
  ["is down", () => Promise.reject(unreachable("rpc 1: ECONNREFUSED")), /ECONNREFUSED/],
  ["returns null", async () => null, /response is invalid/],
])("the request can be retried if the RPC endpoint %s", async (_fault, rpc, reason) => {
  const { follow, isFollowed } = createMember(rpc);
  const response = await follow("jobbook");
  expect(response.headers.get("retry-after")).toBe("1");
  expect(await response.json()).toMatchObject({
    status: 503,
    code: "chain.unreachable",
    detail: expect.stringMatching(reason),
  });
  expect(await isFollowed("jobbook")).toBe(false);
});
