/** Lets a test stand between a command and the bed's members, cloud or chain. */
import { expect, onTestFinished, vi } from "vitest";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { get } from "../../../../scripts/clusterAccess/request.ts";
import { modelPath } from "./members.ts";

/** Until the test ends, `replace` decides what a function does that the bed has replaced. It gets the bed's version. */
export function intercept<Args extends unknown[], Value>(
  seam: (...args: Args) => Value,
  replace: (original: (...args: Args) => Value, ...args: Args) => Value,
): void {
  const mock = vi.mocked(seam);
  const original = mock.getMockImplementation() ?? expect.fail("the bed has not replaced this");
  mock.mockImplementation((...args) => replace(original, ...args));
  onTestFinished(() => void mock.mockImplementation(original));
}

/** Adds the fields that `change` returns to the members' responses at this path. */
export function changeResponses(path: string, change: (origin: string) => object): void {
  intercept(get, async (respond, url, ...rest) => {
    const response = await respond(url, ...rest);
    const { origin, pathname } = new URL(url);
    if (pathname !== path) return response;
    return {
      ...response,
      text: JSON.stringify({ ...JSON.parse(response.text), ...change(origin) }),
    };
  });
}

/** Stands between the commands and their endpoint. The members' calls do not pass through it. */
export function interceptCalls(
  replace: (call: Endpoint["call"], ...args: Parameters<Endpoint["call"]>) => Promise<unknown>,
): void {
  intercept(createRpcEndpoint, (create, url, ...rest) => {
    const endpoint = create(url, ...rest);
    if (url.endsWith(modelPath)) return endpoint;
    return { name: endpoint.name, call: (...args) => replace(endpoint.call, ...args) };
  });
}
