/** Published ports on members that share one machine, as in a local cluster. */
import { expect, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

const otherImage = `web@sha256:${"2".repeat(64)}`;
const ports = [{ port: 80, published: 8_000 }];
const onOneMachine = (index: number) => `http://127.0.0.1:${8_081 + index}`;

async function startDeployment(overrides: object = {}, getEndpoint = onOneMachine) {
  const fleet = createFleet(undefined, getEndpoint);
  await fleet.say();
  const deploy = (changes: object) => fleet.call("POST /deploy", { name: "web", ...changes });
  await deploy({ image, ports, ...overrides });
  await fleet.become("healthy");
  return {
    ...fleet,
    deploy,
    states: (name?: string) => fleet.replicas(name).map(({ state }) => state),
    waiting: async () => (await fleet.call("GET /api/v1/deployments/:name")).body.waiting,
  };
}

test.each(["always", "never"])(
  "an update with restart %s starts the new replica once the old one is gone",
  async (restart) => {
    const fleet = await startDeployment({ policy: { restart } });
    await fleet.deploy({ image: otherImage });
    expect(fleet.states()).toEqual(["stopping"]);
    await fleet.stopAsked();
    expect(fleet.states()).toEqual(["pending"]);
  },
);

test("a rollback takes the port back from a version that fails", async () => {
  const fleet = await startDeployment();
  await fleet.deploy({ image: otherImage });
  await fleet.stopAsked();
  await fleet.become("exited");
  expect(fleet.states()).toEqual(["exited"]);
  await fleet.call("POST /api/v1/deployments/:name/rollback", {});
  expect(fleet.states()).toEqual(["stopping"]);
  await fleet.stopAsked();
  expect(fleet.states()).toEqual(["pending"]);
});

test("with maxUnavailable 0 the old replica keeps the port, and the update says why it waits", async () => {
  const fleet = await startDeployment({ update: { maxUnavailable: 0 } });
  await fleet.deploy({ image: otherImage });
  expect(fleet.states()).toEqual(["healthy"]);
  expect(await fleet.waiting()).toMatch(/^port 8000 is taken .* share one machine$/);
});

test("further replicas and other deployments wait for the port", async () => {
  const fleet = await startDeployment({ replicas: 3 });
  expect(fleet.states()).toEqual(["healthy"]);
  expect(await fleet.waiting()).toContain("share one machine");
  await fleet.deploy({ name: "other", image, ports });
  expect(fleet.states("other")).toEqual([]);
});

test("an update with volumes names the port that another deployment holds", async () => {
  const fleet = await startDeployment({ volumes: [{ name: "data", path: "/data" }] });
  const otherPorts = [{ port: 80, published: 8_001 }];
  await fleet.deploy({ name: "other", image, ports: otherPorts });
  await fleet.deploy({ image, ports: otherPorts });
  expect(fleet.states()).toEqual(["healthy"]);
  expect(await fleet.waiting()).toContain("port 8001 is taken");
});

test("a lost replica is replaced", async () => {
  const fleet = await startDeployment();
  await fleet.miss(fleet.replicas()[0]?.member ?? "", 10_000);
  expect(fleet.states()).toEqual(["lost", "pending"]);
});

test.each([
  ["their own hosts", (index: number) => `http://10.0.0.${index + 1}:8080`],
  ["one gateway", (index: number) => `http://gateway.example:${8_081 + index}`],
  ["the same loopback URL", () => "http://127.0.0.1:8080"],
])("members with %s count as separate machines", async (_, getEndpoint) => {
  const fleet = await startDeployment({ replicas: 2 }, getEndpoint);
  await fleet.deploy({ image: otherImage });
  expect(fleet.states()).toEqual(["healthy", "healthy", "pending"]);
});
