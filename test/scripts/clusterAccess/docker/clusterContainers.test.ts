import { expect, test } from "vitest";
import {
  classifyContainers,
  findNodeContainer,
  getPeerHostName,
  labels,
} from "../../../../scripts/clusterAccess/docker/clusterContainers.ts";
import type { ContainerDescription } from "../../../../scripts/clusterAccess/docker/descriptions.ts";

function container(
  service: string,
  change: Partial<ContainerDescription> = {},
): ContainerDescription {
  return {
    name: `p-${service}-1`,
    status: "running",
    exitCode: 0,
    addresses: new Map(),
    image: "cluster:local",
    user: "1000:1000",
    command: [],
    labels: { [labels.service]: service, [labels.number]: "1" },
    environment: new Map([["PEER_ENDPOINT", `${service}.mesh:8181`]]),
    volumes: new Map(),
    ...change,
  };
}

const clone = container("node2", {
  name: "p-node2-clone",
  labels: { [labels.service]: "node2", [labels.number]: "2", [labels.clone]: "yes" },
});
const foundation = [container("chain"), container("simulator"), container("set-up")];
const whole = [...foundation, container("node10"), container("node2"), container("node1"), clone];

test("nodes are identified by their services, and clones are listed separately", () => {
  const parts = classifyContainers(whole, "p");
  expect(parts.nodes.map(({ number }) => number)).toEqual([1, 2, 10]);
  expect(parts.clones.map(({ name, number }) => [name, number])).toEqual([["p-node2-clone", 2]]);
  expect(parts.chain.name).toBe("p-chain-1");
  expect(getPeerHostName(findNodeContainer(parts, 2))).toBe("node2.mesh");
});

test("a project that is not a cluster is rejected with the name of the missing service", () => {
  expect(() => classifyContainers([], "p")).toThrow("the Compose project p has no chain container");
  expect(() => classifyContainers([container("chain")], "p")).toThrow("no simulator container");
});

test("an unknown node is rejected with the list of existing nodes", () => {
  expect(() => findNodeContainer(classifyContainers(whole, "p"), 3)).toThrow(
    "node3 is unknown; expected one of node1, node2, node10",
  );
});

test("a container that only inherits Compose labels from its image is not a node", () => {
  const guard = { ...container("node1"), name: "agitated", labels: { [labels.service]: "node1" } };
  expect(classifyContainers([guard, ...whole], "p").nodes).toEqual(
    classifyContainers(whole, "p").nodes,
  );
});
