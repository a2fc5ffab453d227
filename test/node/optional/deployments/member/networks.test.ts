import { expect, test } from "vitest";
import type { Engine } from "../../../../../node/src/optional/deployments/member/engine.ts";
import { createNetworks } from "../../../../../node/src/optional/deployments/member/networks.ts";

test("the network of replicas with `uses` has no IPv6, because IPv6 packets would get replies", async () => {
  const created: object[] = [];
  const json = async (method: string, _path: string, { body = {} }: { readonly body?: object }) =>
    method === "GET" ? created : created.push(body);
  const networks = createNetworks({ json } as unknown as Engine, "one", "cluster=one");
  const Name = await networks.ensureNetwork({ egress: false, uses: ["api"] });
  expect(created).toMatchObject([{ Name, EnableIPv6: false }]);
});

function createFakeNetworks() {
  const existing: { readonly Name: string }[] = [];
  async function json(method: string, path: string, { body = { Name: "" } } = {}) {
    if (method === "GET") return existing.map((network) => ({ ...network, Id: network.Name }));
    if (method === "POST") return existing.push(body);
    return existing.splice(
      existing.findIndex(({ Name }) => path.endsWith(Name)),
      1,
    );
  }
  return {
    existing,
    networks: createNetworks({ json } as unknown as Engine, "one", "cluster=one"),
  };
}

test("replicas share a network only if they have the same `hostname`, because engines resolve it there", async () => {
  const { networks, existing } = createFakeNetworks();
  for (const hostname of [undefined, "db", "db", "cache"])
    await networks.ensureNetwork({ egress: true, hostname });
  expect(existing).toHaveLength(3);
});

test("each project has an internal network, on which the machine has no address", async () => {
  const { networks, existing } = createFakeNetworks();
  for (const project of ["shop", "shop", "blog"]) await networks.ensureProjectNetwork(project);
  const Options = { "com.docker.network.bridge.inhibit_ipv4": "true" };
  expect(existing).toMatchObject(Array(2).fill({ Internal: true, EnableIPv6: false, Options }));
});

test("a network is kept while a container is being started, and removed afterwards", async () => {
  const { networks, existing } = createFakeNetworks();
  await networks.withNetworks(async () => {
    await networks.ensureProjectNetwork("shop");
    await networks.removeUnused();
    expect(existing).toHaveLength(1);
  });
  await expect.poll(() => existing).toEqual([]);
});
