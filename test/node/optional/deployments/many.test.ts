import { expect, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

const big = { resources: { memoryMb: 1_000_000 } };

async function startWithWaitingDeployments(count: number, deployment: object) {
  const fleet = createFleet();
  await fleet.say();
  await fleet.call("POST /deploy", { name: "web", image, replicas: 2 });
  await fleet.become("healthy");
  for (let nth = 0; nth < count; nth += 1) {
    const body = { name: `big-${nth}`, image, ...deployment };
    expect(fleet.cluster.call("POST /deploy", { body, caller: "ann" }).status).toBe(200);
  }
  await fleet.say();
  return fleet;
}

test("many waiting deployments do not keep lost replicas from being replaced", async () => {
  const env = { A: "x".repeat(60_000), B: "x".repeat(60_000) };
  const fleet = await startWithWaitingDeployments(65, { ...big, env });
  const [lost] = fleet.replicas();
  await fleet.miss(lost?.member ?? "", 10_000);
  expect(fleet.replicas().map(({ state }) => state)).toEqual(["lost", "healthy", "pending"]);
  await fleet.say({ capacity: { cpu: 4, memoryMb: 999_999 } });
  const { body } = await fleet.call("GET /api/v1/deployments/:name", undefined, "big-64");
  expect(body.waiting).toContain("nobody has 1000000 MB");
});

test("deployment changes that do not fit into one log entry are written in the following entries", async () => {
  const fleet = createFleet();
  const { members, replicas } = fleet;
  const [member = ""] = members;
  const capacity = { cpu: 100, memoryMb: 100_000 };
  await fleet.say({ capacity });
  const deployment = { image, replicas: 100, resources: { cpu: 0.01, memoryMb: 6 } };
  const names = ["a", "b", "c", "d", "e", "f", "g"];
  for (const name of names) {
    await fleet.call("POST /deploy", { ...deployment, name, constraints: { members: [member] } });
    // In JSON each of these characters takes six bytes.
    const replicaReport = { state: "pending" as const, reason: "\u0001".repeat(2_048) };
    const all = replicas(name).map(({ id }) => [
      ...[`${name}/${id}`, { ...replicaReport, exitCode: null, restarts: 0, urls: [] }],
    ]);
    expect(all).toHaveLength(100);
    await fleet.say({ capacity, replicas: Object.fromEntries(all) }, [member]);
  }
  for (const name of names) {
    const request = { params: { name }, body: { replicas: 0 }, caller: "ann" };
    fleet.cluster.call("PATCH /api/v1/deployments/:name", request);
  }
  await fleet.cluster.advance(0);
  const states = names.flatMap((name) => replicas(name).map(({ state }) => state));
  expect([states.length, new Set(states)]).toEqual([700, new Set(["stopping"])]);
});

test("many resolved tags are stored in batches", async () => {
  const env = { A: "x".repeat(60_000), B: "x".repeat(60_000) };
  const fleet = await startWithWaitingDeployments(65, { ...big, image: "web:1", env });
  type DeploymentView = { name: string; generation: number; image: string | null };
  const listUnresolved = async () =>
    ((await fleet.call("GET /api/v1/deployments")).body as DeploymentView[]).filter(
      (deployment) => deployment.image === null,
    );
  for (let rounds = 0; rounds < 3; rounds += 1) {
    const found = (await listUnresolved()).map(({ name, generation }) => [
      ...[name, { generation, image, reason: null }],
    ]);
    await fleet.say({ images: Object.fromEntries(found) }, fleet.members.slice(0, 1));
  }
  expect(await listUnresolved()).toEqual([]);
});
