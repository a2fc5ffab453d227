import { expect, test } from "vitest";
import { parseDescriptions } from "../../../../scripts/clusterAccess/docker/descriptions.ts";

test("a container's description has its configuration and its state", () => {
  const inspected = {
    Id: "a1",
    Name: "/p-node1-1",
    HostConfig: { NetworkMode: "p_mesh" },
    State: { Status: "running", ExitCode: 0 },
    Config: {
      Image: "cluster:local",
      User: "1000:1000",
      Cmd: ["node", "main.js"],
      Labels: { "com.docker.compose.service": "node1" },
      Env: ["HTTP_PORT=8080", "NODE_OPTIONS=--a=b"],
    },
    Mounts: [
      { Type: "volume", Name: "p_node1", Source: "/v/1", Destination: "/data", RW: true },
      { Type: "volume", Name: "p_contract", Source: "/v/2", Destination: "/contract", RW: false },
      { Type: "bind", Source: "/host", Destination: "/here", RW: true },
      { Type: "tmpfs", Source: "", Destination: "/tmp", RW: true },
    ],
    NetworkSettings: { Networks: { p_mesh: { IPAddress: "172.16.0.2" } } },
  };
  const [described] = parseDescriptions(JSON.stringify([inspected]));
  expect(described).toMatchObject({
    name: "p-node1-1",
    status: "running",
    image: "cluster:local",
    user: "1000:1000",
    command: ["node", "main.js"],
    labels: { "com.docker.compose.service": "node1" },
  });
  expect(described?.environment.get("NODE_OPTIONS")).toBe("--a=b");
  expect(described?.volumes).toEqual(
    new Map([
      ["/data", { name: "p_node1", writable: true }],
      ["/contract", { name: "p_contract", writable: false }],
      ["/here", { name: "/host", writable: true }],
    ]),
  );
});

const bare = {
  Id: "c1",
  Name: "/p-chain-1",
  HostConfig: { NetworkMode: "none" },
  State: { Status: "exited", ExitCode: 1 },
  Config: { Image: "chain", User: "", Cmd: null, Labels: {}, Env: null },
  Mounts: [],
  NetworkSettings: { Networks: {} },
};

test("a container without a command or environment is described with empty ones", () => {
  expect(parseDescriptions(JSON.stringify([bare]))).toMatchObject([
    { status: "exited", command: [] },
  ]);
});

test("a container that shares another container's network has that container's addresses", () => {
  const NetworkSettings = { Networks: { p_mesh: { IPAddress: "172.16.0.2" } } };
  const machine = { ...bare, Id: "m1", Name: "/p-machine1-1", NetworkSettings };
  const node = { ...bare, HostConfig: { NetworkMode: "container:m1" } };
  const [joined, holder] = parseDescriptions(JSON.stringify([node, machine]));
  expect(joined?.networkOwner).toBe("p-machine1-1");
  expect(joined?.addresses).toEqual(new Map([["p_mesh", "172.16.0.2"]]));
  expect(holder).not.toHaveProperty("networkOwner");
});
