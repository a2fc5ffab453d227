import { expect, test } from "vitest";
import type { Engine } from "../../../../../node/src/services/deployments/member/engine.ts";
import { createNetworks } from "../../../../../node/src/services/deployments/member/networks.ts";

test("the network of replicas that use others has no IPv6, whose packets would get replies", async () => {
  const made: object[] = [];
  const json = async (method: string, _path: string, { body = {} }: { readonly body?: object }) =>
    method === "GET" ? made : made.push(body);
  const networks = createNetworks({ json } as unknown as Engine, "one", "cluster=one");
  const Name = await networks.forWorkload({ egress: false, uses: ["api"] });
  expect(made).toMatchObject([{ Name, EnableIPv6: false }]);
});
