import { expect, onTestFinished, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

const other = `web@sha256:${"2".repeat(64)}`;
const atMostOnceSpec = { image, policy: { atMostOnce: true } };

async function startDeployment(overrides: object = {}) {
  const fleet = createFleet();
  await fleet.say();
  expect((await fleet.call("POST /deploy", { name: "web", image, ...overrides })).status).toBe(200);
  await fleet.become("healthy");
  return fleet;
}

test("an at-most-once replica is replaced only after it has certainly stopped", async () => {
  const policy = { atMostOnce: true, stopAfterDisconnectMs: 10_000 };
  const fleet = await startDeployment({ policy });
  const [first] = fleet.replicas();
  await fleet.miss(first?.member ?? "", 29_999);
  expect(fleet.replicas()).toHaveLength(1);
  await fleet.miss(first?.member ?? "", 30_000);
  expect(fleet.replicas()).toMatchObject([{ state: "lost" }, { state: "pending" }]);
});

test("an update of an at-most-once deployment starts the new replica after the old one is gone", async () => {
  const policy = { atMostOnce: true };
  const fleet = await startDeployment({ policy });
  await fleet.call("PUT /api/v1/deployments/:name", { image: other, policy });
  expect(fleet.replicas()).toEqual([expect.objectContaining({ state: "stopping" })]);
  await fleet.stopAsked();
  expect(fleet.replicas()).toEqual([expect.objectContaining({ state: "pending" })]);
});

test("switching to at-most-once stops the existing replicas first", async () => {
  const fleet = await startDeployment();
  await fleet.call("PUT /api/v1/deployments/:name", atMostOnceSpec);
  expect(fleet.replicas()).toMatchObject([{ wanted: false, state: "stopping" }]);
  await fleet.stopAsked();
  expect(fleet.replicas()).toMatchObject([{ wanted: true, state: "pending" }]);
});

/**
 * The member fell silent, and another replica replaced the one there. Then the deployment was limited to one run at a
 * time, which stopped that other replica.
 */
async function setUpReplacedReplica(overrides: object = {}) {
  const fleet = await startDeployment(overrides);
  const [lost] = fleet.replicas();
  if (lost === undefined) throw new Error("nothing runs");
  await fleet.miss(lost.member, 10_000);
  await fleet.become("healthy", fleet.replicas().slice(1));
  await fleet.call("PUT /api/v1/deployments/:name", atMostOnceSpec);
  for (const { id, member, state } of fleet.replicas()) {
    if (state === "stopping") await fleet.say({ gone: [`web/${id}`] }, [member]);
  }
  expect(fleet.replicas()).toMatchObject([{ id: lost.id, state: "lost" }]);
  return { ...fleet, lost };
}

test("an at-most-once deployment waits for a lost replica that has no stop timeout, and names the replica's member", async () => {
  const { lost, members, call, miss, replicas, stopAsked } = await setUpReplacedReplica();
  await miss(lost.member, 86_400_000);
  expect(replicas()).toHaveLength(1);
  const { waiting } = (await call("GET /api/v1/deployments/:name")).body;
  expect(waiting).toContain(`may still run at node${members.indexOf(lost.member) + 1},`);
  expect((await call("POST /api/v1/deployments/:name/plan", atMostOnceSpec)).body).toMatchObject({
    start: [],
    stop: [],
    waiting,
  });
  await stopAsked();
  expect(replicas()).toMatchObject([{ wanted: true, state: "pending" }]);
  expect((await call("GET /api/v1/deployments/:name")).body.waiting).toBeNull();
});

test("an at-most-once deployment waits until a lost replica has certainly stopped by itself", async () => {
  const policy = { stopAfterDisconnectMs: 10_000 };
  const { lost, miss, replicas } = await setUpReplacedReplica({ policy });
  await miss(lost.member, 29_999);
  expect(replicas()).toHaveLength(1);
  await miss(lost.member, 30_000);
  expect(replicas()).toMatchObject([{ state: "lost" }, { state: "pending" }]);
});

test("an at-most-once deployment waits for a dead machine until the contract removes its member", async () => {
  const { lost, cluster, miss, replicas } = await setUpReplacedReplica();
  const roster = cluster.cluster.members as string[];
  const all = [...roster];
  onTestFinished(() => void roster.splice(0, roster.length, ...all));
  roster.splice(roster.indexOf(lost.member), 1);
  await miss(lost.member, 20_000);
  expect(replicas()).toMatchObject([{ state: "pending" }]);
});

test("a replica is bound to the first boot of its member that reports its state, and not to a clone", async () => {
  const fleet = createFleet();
  await fleet.say();
  await fleet.call("POST /deploy", { name: "web", ...atMostOnceSpec });
  const [{ id, member } = { id: "", member: "" }] = fleet.replicas();
  const row = () => fleet.rowOf(`web/${id}`);
  expect(row()?.boot).toBeNull();
  const replicaReport = {
    state: "pulling" as const,
    reason: null,
    exitCode: null,
    restarts: 0,
    urls: [],
  };
  for (const boot of ["original", "clone"]) {
    await fleet.say({ beat: `${boot}/1`, replicas: { [`web/${id}`]: replicaReport } }, [member]);
    expect(row()?.boot).toBe("original");
  }

  // The other boot may have started the container since this one checked.
  await fleet.say({ beat: "original/2", gone: [`web/${id}`] }, [member]);
  expect(row()).toBeDefined();
  await fleet.say({ beat: "original/3", gone: [`web/${id}`] }, [member]);
  expect(row()).toBeUndefined();
  expect(fleet.replicas()).toMatchObject([{ state: "pending" }]);
});
