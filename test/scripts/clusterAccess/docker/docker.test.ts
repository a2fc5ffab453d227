import { expect, test } from "vitest";
import { describeFailure, docker } from "../../../../scripts/clusterAccess/docker/docker.ts";
import { parseContainerStates } from "../../../../scripts/clusterAccess/docker/inspect.ts";
import { parseContainers } from "../../../../scripts/lab/containers/project.ts";

test("a failure names the command and includes Docker's last output", () => {
  const stderr = `${"pulling\n".repeat(50)}\nno such service: node7\n`;
  const failure = describeFailure(["compose", "kill", "node7"], stderr, "exit code 1");
  expect(failure).toMatch(/^docker compose kill node7 failed: pulling\n/);
  expect(failure.split("\n")).toHaveLength(20);
  expect(failure.endsWith("no such service: node7")).toBe(true);
});

test("a failure without output is reported with its signal", () => {
  expect(describeFailure(["ps"], "\n", "SIGKILL")).toBe("docker ps failed: SIGKILL");
});

test("a missing Docker installation is reported", async () => {
  const nowhere = docker(["ps"], { env: { PATH: "/nonexistent" } });
  await expect(nowhere).rejects.toThrow("cannot run docker ps: docker is not installed");
});

test("each service maps to its first container", () => {
  const containers = parseContainers("node2 p-node2-1\nnode1 p-node1-2\nnode1 p-node1-1\n\n");
  expect([...containers]).toEqual([
    ["node2", "p-node2-1"],
    ["node1", "p-node1-1"],
  ]);
});

test("a container's state lists its networks, even if it is stopped", () => {
  const inspected = {
    Name: "/p-node1-1",
    State: { Status: "exited", ExitCode: 137, Running: false },
    NetworkSettings: { Networks: { p_mesh: { IPAddress: "", Aliases: ["node1.mesh"] } } },
  };
  expect(parseContainerStates(JSON.stringify([inspected]))).toEqual([
    {
      name: "p-node1-1",
      status: "exited",
      exitCode: 137,
      addresses: new Map([["p_mesh", ""]]),
    },
  ]);
});
