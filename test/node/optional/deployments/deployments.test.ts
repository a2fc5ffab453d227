import { expect, test } from "vitest";
import { deployments } from "../../../../node/src/optional/deployments/index.ts";
import { truncateReason } from "../../../../node/src/optional/deployments/member/replica.ts";
import { sealCapacity } from "../../../../node/src/optional/deployments/sealedRoom.ts";
import { createFleet, image, type ReplicaView } from "./fleet.ts";

const other = `web@sha256:${"2".repeat(64)}`;
const rpc = async () => null;
const three = { name: "web", image, replicas: 3 };
const { name: _name, ...threeReplicaSpec } = three;

async function startDeployment(overrides: object = {}) {
  const fleet = createFleet();
  await fleet.say();
  expect((await fleet.call("POST /api/v1/deployments", { ...three, ...overrides })).status).toBe(
    200,
  );
  await fleet.become("healthy");
  return fleet;
}

const filterByState = (replicas: readonly ReplicaView[], state: string) =>
  replicas.filter((each) => each.state === state);

test("replicas are spread over members, which report their state", async () => {
  const { replicas, members, call } = await startDeployment();
  expect(new Set(replicas().map(({ member }) => member))).toEqual(new Set(members));
  expect((await call("GET /api/v1/deployments/:name")).body).toMatchObject({
    healthy: 3,
    waiting: null,
  });
});

test("responses identify members by both slot and wallet", async () => {
  const { members, call } = await startDeployment();
  const expected = members.map((member, slot) => ({ slot, member }));
  const expectSlotsAndWallets = (all: readonly object[]) =>
    expect(all).toEqual(
      expect.arrayContaining(expected.map((overrides) => expect.objectContaining(overrides))),
    );
  expectSlotsAndWallets((await call("GET /api/v1/deployments/:name")).body.replicas);
  expectSlotsAndWallets((await call("GET /api/v1/deployments/:name/events")).body);
  expectSlotsAndWallets((await call("GET /api/v1/machines")).body);
});

test("changing the restart policy starts a new generation of replicas", async () => {
  const fleet = await startDeployment();
  const before = fleet.replicas().map(({ generation }) => generation);
  const once = { ...threeReplicaSpec, policy: { restart: "never" } };
  const { body } = await fleet.call("PUT /api/v1/deployments/:name", once);
  expect(before).not.toContain(body.generation);
});

test("an update stops an old replica only when a new one is healthy", async () => {
  const fleet = await startDeployment();
  await fleet.call("PUT /api/v1/deployments/:name", { ...threeReplicaSpec, image: other });
  for (let rounds = 0; rounds < 3; rounds += 1) {
    const pending = filterByState(fleet.replicas(), "pending");
    expect([pending.length, filterByState(fleet.replicas(), "healthy").length]).toEqual([1, 3]);
    await fleet.become("healthy", pending);
    await fleet.stopAsked();
  }
  const generations = new Set(fleet.replicas().map(({ generation }) => generation));
  expect([fleet.replicas().length, generations.size]).toEqual([3, 1]);
});

test("an image that never becomes healthy replaces no healthy replica", async () => {
  const fleet = await startDeployment();
  await fleet.call("PUT /api/v1/deployments/:name", { ...threeReplicaSpec, image: other });
  await fleet.become("exited", filterByState(fleet.replicas(), "pending"));
  expect(fleet.replicas().map(({ state }) => state)).toEqual([
    ...["healthy", "healthy", "healthy", "exited"],
  ]);
});

test("an update stops an old replica first if there is no room for a new one", async () => {
  const port = { ports: [{ port: 80, published: 8_000 }] };
  const fleet = await startDeployment(port);
  await fleet.call("PUT /api/v1/deployments/:name", { ...threeReplicaSpec, ...port, image: other });
  const { body } = await fleet.call("GET /api/v1/deployments/:name");
  expect(body).toMatchObject({
    healthy: 2,
    waiting: "port 8000 is taken at each member that could",
  });
  await fleet.stopAsked();
  expect(filterByState(fleet.replicas(), "pending")).toHaveLength(1);
});

test("a lost member's replicas start elsewhere, and the member stops its old replicas when it returns", async () => {
  const fleet = await startDeployment();
  const [lost] = fleet.replicas();
  if (lost === undefined) throw new Error("nothing runs");
  await fleet.miss(lost.member, 9_999);
  expect(fleet.replicas()).toHaveLength(3);
  await fleet.miss(lost.member, 10_000);
  const [replacement] = filterByState(fleet.replicas(), "pending");
  expect(replacement?.member).not.toBe(lost.member);
  // The member does not know yet that this replica was given up.
  await fleet.become("healthy", [lost]);
  const { id } = lost;
  expect(fleet.replicas()[0]).toMatchObject({ id, wanted: false, state: "lost" });
  await fleet.stopAsked();
  expect(fleet.replicas()).toHaveLength(3);
});

test("a silence report about an older heartbeat marks no member as lost", async () => {
  const fleet = await startDeployment();
  const [member = ""] = fleet.members;
  const silent = { [member]: { beat: "an old one", ms: 60_000 } };
  await fleet.say({ silent }, fleet.members.slice(1));
  expect(filterByState(fleet.replicas(), "healthy")).toHaveLength(3);
});

test("scaling down stops unhealthy replicas first", async () => {
  const fleet = await startDeployment();
  const [, unhealthy] = fleet.replicas();
  await fleet.become("exited", unhealthy === undefined ? [] : [unhealthy]);
  await fleet.call("PATCH /api/v1/deployments/:name", { replicas: 2 });
  expect(fleet.replicas().filter(({ wanted }) => !wanted)).toEqual([
    expect.objectContaining({ id: unhealthy?.id }),
  ]);
});

test("members stop the replicas of a removed deployment", async () => {
  const fleet = await startDeployment();
  const all = fleet.replicas();
  await fleet.call("DELETE /api/v1/deployments/:name");
  expect((await fleet.call("GET /api/v1/deployments/:name")).status).toBe(404);
  await fleet.call("POST /api/v1/deployments", { ...three, replicas: 0 });
  expect(fleet.replicas().map(({ id, state }) => [id, state])).toEqual(
    all.map(({ id }) => [id, "stopping"]),
  );
});

test("a new deployment does not show the events of an older one with the same name", async () => {
  const fleet = await startDeployment();
  await fleet.call("DELETE /api/v1/deployments/:name");
  await fleet.call("POST /api/v1/deployments", { ...three, replicas: 0 });
  await fleet.stopAsked();
  const { body } = await fleet.call("GET /api/v1/deployments/:name/events");
  expect(body).toEqual([expect.objectContaining({ text: `ann asked for 0 of ${image}` })]);
});

test.each([
  ["without an engine", { capacity: null, reason: "it has none" }, "no member can: it has none"],
  ["too small", { capacity: { cpu: 4, memoryMb: 100 } }, "nobody has 256 MB of memory"],
])(
  "a deployment reports why it is waiting if the members are %s",
  async (_, heartbeatFields, expectedReason) => {
    const fleet = createFleet();
    await fleet.say(heartbeatFields);
    await fleet.call("POST /api/v1/deployments", three);
    const { body } = await fleet.call("GET /api/v1/deployments/:name");
    expect(body.waiting).toContain(expectedReason);
    await fleet.say();
    expect(fleet.replicas()).toHaveLength(3);
  },
);

test("an image tag is resolved once, and later changes to the tag are ignored", async () => {
  const fleet = createFleet();
  await fleet.say();
  await fleet.call("POST /api/v1/deployments", { ...three, image: "web:1" });
  expect(fleet.replicas()).toEqual([]);
  const { generation } = (await fleet.call("GET /api/v1/deployments/:name")).body;
  const found = (overrides: string) => ({
    images: { web: { generation, image: overrides, reason: null } },
  });
  await fleet.say(found(image), fleet.members.slice(0, 1));
  await fleet.say(found(other), fleet.members.slice(1));
  expect((await fleet.call("GET /api/v1/deployments/:name")).body).toMatchObject({ image });
  expect(fleet.replicas()).toHaveLength(3);
});

test("a plan lists the replicas that would start and stop, and changes nothing", async () => {
  const fleet = await startDeployment();
  const { body } = await fleet.call("POST /api/v1/deployments/:name/plan", { image, replicas: 5 });
  const start = fleet.members.map((member, slot) => ({
    slot,
    member,
    endpoint: null,
    placement: expect.any(String),
  }));
  expect(start).toEqual(expect.arrayContaining(body.start));
  expect([body.start.length, body.stop]).toEqual([2, []]);
  expect(fleet.replicas()).toHaveLength(3);
});

test("members with encrypted capacity get only as many replicas as fit", async () => {
  const fleet = createFleet();
  const secret = await fleet.cluster
    .at(deployments, fleet.members[0] ?? "", rpc)
    .secret("capacity");
  const room = { cpu: 2, memoryMb: 600 };
  for (const member of fleet.members) {
    await fleet.say({ capacity: null, sealed: sealCapacity(secret, room) }, [member]);
  }
  await fleet.call("POST /api/v1/deployments", { ...three, replicas: 7 });
  for (let rounds = 0; rounds < 5; rounds += 1) {
    await fleet.cluster.carryOutEffects();
    await fleet.cluster.advance(0);
  }
  const byMember = Object.groupBy(fleet.replicas(), ({ member }) => member);
  expect(fleet.members.map((member) => byMember[member]?.length)).toEqual([2, 2, 2]);
  expect((await fleet.call("GET /api/v1/deployments/:name")).body.waiting).toContain("has room");
});

test("anonymous deployments are refused if the members are reachable from other machines", () => {
  const { cluster } = createFleet();
  const body = { image };
  expect(cluster.call("POST /deploy", { body }).body.code).toBe("deployment.anonymous");
  expect(cluster.call("POST /deploy", { body, caller: "ann" }).status).toBe(200);
});

test("redeploying keeps the settings that are left out", async () => {
  const fleet = await startDeployment({ env: { A: "1" }, ports: [{ port: 80 }] });
  const { body } = await fleet.call("POST /deploy", { name: "web", image: other });
  const spec = { replicas: 3, env: { A: "1" }, ports: [{ port: 80 }], image: other };
  expect(body).toMatchObject({ name: "web", spec });
  expect((await fleet.call("POST /deploy", { image: "env-key" })).body.name).toBe("app");
});

test("redeploying can set a single field of a nested setting, and a health check can use an existing port", async () => {
  const fleet = await startDeployment({
    resources: { cpu: 2, memoryMb: 64 },
    ports: [{ port: 80 }],
  });
  const health = { kind: "tcp", port: 80 };
  const payload = { name: "web", image, resources: { cpu: 1 }, health };
  const { status, body } = await fleet.call("POST /deploy", payload);
  const spec = { resources: { cpu: 1, memoryMb: 64 }, ports: [{ port: 80 }], health };
  expect([status, body]).toMatchObject([200, { spec }]);
});

test("a rollback runs the previous version with the current number of replicas", async () => {
  const fleet = await startDeployment({ env: { VERSION: "1" } });
  const rollBack = () => fleet.call("POST /api/v1/deployments/:name/rollback");
  const refused = await rollBack();
  expect([refused.status, refused.body.code]).toEqual([409, "deployment.first"]);
  const update = { image: other, env: { VERSION: "2" } };
  const formerImage = async () =>
    (await fleet.call("GET /api/v1/deployments/:name")).body.formerImage;
  expect(await formerImage()).toBeNull();
  await fleet.call("POST /deploy", { name: "web", ...update });
  expect(await formerImage()).toBe(image);
  await fleet.become("healthy");
  await fleet.call("PATCH /api/v1/deployments/:name", { replicas: 2 });
  const before = { image, env: { VERSION: "1" }, replicas: 2 };
  expect((await rollBack()).body).toMatchObject({ image, spec: before });
  expect((await rollBack()).body.spec).toMatchObject({ ...update, replicas: 2 });
});

test("a rollback to a version with a tag uses the image that the tag resolved to at that time", async () => {
  const fleet = createFleet();
  await fleet.say();
  const { generation } = (await fleet.call("POST /deploy", { name: "web", image: "web:1" })).body;
  await fleet.say({ images: { web: { generation, image, reason: null } } });
  await fleet.become("healthy");
  await fleet.call("POST /deploy", { name: "web", image: other });
  const { body } = await fleet.call("POST /api/v1/deployments/:name/rollback");
  expect(body).toMatchObject({ image });
});

test("a long failure reason is truncated safely, even within a character", async () => {
  const fleet = await startDeployment();
  const [first] = fleet.replicas();
  const reason = truncateReason(`${"x".repeat(999)}😀`);
  const payload = { state: "exited" as const, reason, exitCode: 1, restarts: 0, urls: [] };
  await fleet.say({ replicas: { [`web/${first?.id}`]: payload } }, [first?.member ?? ""]);
  expect(fleet.replicas()[0]).toMatchObject({
    state: "exited",
    reason: `${"x".repeat(999)}\ufffd`,
  });
});

test("undeploy removes a deployment by its name or its image, and never a deployment of another image", async () => {
  const fleet = createFleet();
  for (const name of ["web", "shop"]) await fleet.call("POST /deploy", { name, image: "web:1" });
  const undeploy = async (body: object) => (await fleet.call("POST /undeploy", body)).status;
  expect(await undeploy({ image: "other/web:1" })).toBe(409);
  expect([await undeploy({ image: "web:1" }), await undeploy({ name: "shop" })]).toEqual([
    200, 200,
  ]);
  expect(await undeploy({ name: "shop" })).toBe(404);
  expect((await fleet.call("GET /api/v1/deployments")).body).toEqual([]);
});
