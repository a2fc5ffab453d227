/** How a job book's version is detected when an endpoint refuses. */
import { expect, test } from "vitest";
import { type Endpoint, RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import { hasVersion } from "../../../../scripts/optional/jobs/book.ts";

const address = `0x${"a1".repeat(20)}` as const;
const overLimit = new RpcRefusal(-32_005, "daily request count exceeded", null);
const reverted = new RpcRefusal(3, "execution reverted", "0x");

/** Returns one response for each call, and throws the responses that are errors. */
function fakeEndpoint(...responses: unknown[]): Endpoint {
  return {
    name: "rpc 1",
    async call() {
      const response = responses.shift();
      if (response instanceof Error) throw response;
      return response;
    },
  };
}

test("a rate-limit error is not mistaken for a book without a version", async () => {
  expect(await hasVersion(fakeEndpoint(reverted), address)).toBe(false);
  expect(await hasVersion(fakeEndpoint("0x"), address)).toBe(false);
  await expect(hasVersion(fakeEndpoint(overLimit), address)).rejects.toBe(overLimit);
});
