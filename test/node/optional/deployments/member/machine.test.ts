import { expect, test } from "vitest";
import type { Engine } from "../../../../../node/src/optional/deployments/member/engine.ts";
import { findNodeContainer } from "../../../../../node/src/optional/deployments/member/machine.ts";

const container = (Id: string, NetworkMode: string, Env: readonly string[] = []) => ({
  Id,
  Image: Id,
  Config: { User: "", Env, Labels: { "com.docker.compose.project": "cvm" } },
  HostConfig: { NetworkMode, CapAdd: null, GroupAdd: null },
  Mounts: [],
  NetworkSettings: { Networks: {} },
});

test("a node that shares a network namespace finds its own container, not the container that owns the namespace", async () => {
  const withEngine = ["DOCKER_SOCKET=/var/run/docker.sock"];
  const [holder, alone] = [container("holder", "bridge"), container("alone", "bridge", withEngine)];
  const all = [
    holder,
    alone,
    container("database", "container:holder", ["DOCKER_SOCKET="]),
    container("node", "container:holder", withEngine),
  ];
  const json = async (_method: string, path: string) =>
    all.find(({ Id }) => path === `/containers/${Id}/json`) ?? all;
  const engine = { json } as unknown as Engine;
  expect((await findNodeContainer(engine, "holder", holder)).Image).toBe("node");
  expect((await findNodeContainer(engine, "alone", alone)).Image).toBe("alone");
});
