import { expect, test } from "vitest";
import type { Engine } from "../../../../../node/src/services/deployments/member/engine.ts";
import { createNetworks } from "../../../../../node/src/services/deployments/member/networks.ts";

test("the network of replicas with `uses` has no IPv6, because IPv6 packets would get replies", async () => {
  const created: object[] = [];
  const json = async (method: string, _path: string, { body = {} }: { readonly body?: object }) =>
    method === "GET" ? created : created.push(body);
  const networks = createNetworks({ json } as unknown as Engine, "one", "cluster=one");
  const Name = await networks.ensureNetwork({ egress: false, uses: ["api"] });
  expect(created).toMatchObject([{ Name, EnableIPv6: false }]);
});
