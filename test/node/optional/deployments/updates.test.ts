/** An update whose new version never becomes healthy. The old version is managed as if there were no update. */
import { expect, test } from "vitest";
import { deployments } from "../../../../node/src/optional/deployments/index.ts";
import { findReplicaVersion } from "../../../../node/src/optional/deployments/tables.ts";
import { createFleet, image, type ReplicaView } from "./fleet.ts";

const imageWithDigest = (digit: string) => `web@sha256:${digit.repeat(64)}`;

/** A healthy deployment that was updated to a version that never becomes healthy. */
async function startStuckUpdate(
  overrides: object = {},
  update: object = { image: imageWithDigest("2") },
) {
  const fleet = createFleet();
  await fleet.say();
  await fleet.call("POST /deploy", { name: "web", image, ...overrides });
  await fleet.become("healthy");
  const old = fleet.replicas();
  const [{ generation } = { generation: 0 }] = old;
  const deploy = (changes: object) => fleet.call("POST /deploy", { name: "web", ...changes });
  await deploy(update);
  const ofOld = () => fleet.replicas().filter((each) => each.generation === generation);
  const ofNew = () => fleet.replicas().filter((each) => each.generation !== generation);
  await fleet.become("exited", ofNew());
  return { ...fleet, old, ofOld, ofNew, deploy, generation };
}

const listStates = (replicas: readonly ReplicaView[]) => replicas.map(({ state }) => state);
const countWanted = (replicas: readonly ReplicaView[]) =>
  replicas.filter(({ wanted }) => wanted).length;

test("a briefly unhealthy old replica is not replaced before a new one is healthy", async () => {
  const { become, ofOld, ofNew } = await startStuckUpdate();
  for (const state of ["unhealthy", "exited"] as const) {
    await become(state, ofOld());
    expect([countWanted(ofOld()), countWanted(ofNew())]).toEqual([1, 1]);
  }
  await become("healthy", ofNew());
  expect([countWanted(ofOld()), countWanted(ofNew())]).toEqual([0, 1]);
});

test("old replicas are not stopped if the new one would still not fit, and lost ones are replaced", async () => {
  const resources = { memoryMb: 1_000_000 };
  const { call, miss, old, ofOld, ofNew } = await startStuckUpdate(
    {},
    { image: imageWithDigest("2"), resources },
  );
  expect([countWanted(ofOld()), ofNew().length]).toEqual([1, 0]);
  expect((await call("GET /api/v1/deployments/:name")).body.waiting).toContain("of memory");
  await miss(old[0]?.member ?? "", 10_000);
  expect(listStates(ofOld())).toEqual(["lost", "pending"]);
});

test("an update stops up to maxUnavailable replicas, unhealthy ones first", async () => {
  const overrides = { replicas: 3, update: { maxUnavailable: 1 } };
  const fleet = await startStuckUpdate(overrides, { image: "web:2" });
  const [, unhealthy] = fleet.old;
  await fleet.become("unhealthy", unhealthy === undefined ? [] : [unhealthy]);
  expect(countWanted(fleet.ofOld())).toBe(3);
  await fleet.deploy({ image: imageWithDigest("2") });
  expect(fleet.ofOld().filter(({ wanted }) => !wanted)).toMatchObject([{ id: unhealthy?.id }]);
});

test.each([
  ["never gets healthy", { image: imageWithDigest("2") }],
  ["cannot be found", { image: "nosuch:2" }],
])("lost old replicas restart elsewhere while the new image %s", async (_, update) => {
  const { become, miss, old, ofOld, ofNew } = await startStuckUpdate({ replicas: 2 }, update);
  const count = ofNew().length;
  await miss(old[0]?.member ?? "", 10_000);
  expect(listStates(ofOld())).toEqual(["lost", "healthy", "pending"]);
  await become("healthy", ofOld().slice(1));
  expect([countWanted(ofOld()), ofNew().length]).toEqual([2, count]);
});

test("a lost at-most-once replica is replaced while its next image cannot be resolved", async () => {
  const policy = { atMostOnce: true, stopAfterDisconnectMs: 10_000 };
  const { miss, old, ofOld } = await startStuckUpdate({ policy }, { image: "nosuch:2" });
  await miss(old[0]?.member ?? "", 30_000);
  expect(listStates(ofOld())).toEqual(["lost", "pending"]);
});

test("scaling during a stuck update applies to the old version", async () => {
  const { call, ofOld } = await startStuckUpdate();
  await call("PATCH /api/v1/deployments/:name", { replicas: 3 });
  expect(countWanted(ofOld())).toBe(3);
  await call("PATCH /api/v1/deployments/:name", { replicas: 1 });
  expect(countWanted(ofOld())).toBe(1);
});

test("updating a deployment with no replicas starts none of the old version", async () => {
  const { ofOld, ofNew } = await startStuckUpdate(
    { replicas: 0 },
    { image: imageWithDigest("2"), replicas: 1 },
  );
  expect([countWanted(ofOld()), countWanted(ofNew())]).toEqual([0, 1]);
});

test("lost replicas are replaced by the new version once it has been healthy", async () => {
  const { become, miss, stopAsked, ofOld, ofNew } = await startStuckUpdate();
  await become("healthy", ofNew());
  await stopAsked();
  await miss(ofNew()[0]?.member ?? "", 10_000);
  expect([ofOld().length, listStates(ofNew())]).toEqual([0, ["lost", "pending"]]);
});

test("the old replicas' spec stays available after several failed updates", async () => {
  const { cluster, members, deploy, generation } = await startStuckUpdate();
  await deploy({ image: "nosuch:3", health: { kind: "exec", command: ["true"] } });
  const at = cluster.at(deployments, members[0] ?? "", async () => null);
  const version = at.read((c) => findReplicaVersion(c, { deployment: "web", generation }));
  expect(version).toMatchObject({ image, generation, spec: { image, health: null } });
});

test("a rollback returns to the last healthy version, and keeps its running replicas", async () => {
  const { call, deploy, old, replicas, stopAsked } = await startStuckUpdate({ replicas: 2 });
  await deploy({ image: "nosuch:3" });
  expect((await call("GET /api/v1/deployments/:name")).body.formerImage).toBe(image);
  const { body } = await call("POST /api/v1/deployments/:name/rollback");
  expect(body).toMatchObject({ image, spec: { image, replicas: 2 }, formerImage: null });
  await stopAsked();
  expect(replicas()).toEqual(old);
  const again = await call("POST /api/v1/deployments/:name/rollback");
  expect([again.status, again.body.code]).toEqual([409, "deployment.first"]);
});

test.each([
  ["that has completed is not run again", 0, ["exited"]],
  ["that has failed runs again", 1, ["lost", "pending"]],
])("a task %s when its member is lost", async (_, exitCode, expected) => {
  const fleet = createFleet();
  await fleet.say();
  await fleet.call("POST /deploy", { name: "web", image, policy: { restart: "never" } });
  await fleet.become("exited", fleet.replicas(), exitCode);
  await fleet.miss(fleet.replicas()[0]?.member ?? "", 60_000);
  expect(listStates(fleet.replicas())).toEqual(expected);
});

test("a tag is resolved again only with ?resolve, and the old replica runs until then", async () => {
  const fleet = createFleet();
  await fleet.say();
  const show = async () => (await fleet.call("GET /api/v1/deployments/:name")).body;
  const deploy = (query: object | null) =>
    fleet.cluster.call("POST /deploy", {
      body: { name: "web", image: "web:latest" },
      query,
      caller: "ann",
    });
  const resolveTo = (resolved: string, generation: number) =>
    fleet.say({ images: { web: { generation, image: resolved, reason: null } } });
  deploy(null);
  const { generation } = await show();
  await resolveTo(image, generation);
  await fleet.become("healthy");
  deploy({ resolve: "false" });
  expect(await show()).toMatchObject({ image, generation });

  deploy({ resolve: "true" });
  // A late report about the first lookup.
  await resolveTo(image, generation);
  const unresolved = await show();
  expect(unresolved).toMatchObject({ image: null, replicas: [{ generation, state: "healthy" }] });
  const newer = `web@sha256:${"2".repeat(64)}`;
  await resolveTo(newer, unresolved.generation);
  expect(await show()).toMatchObject({ image: newer, formerImage: image });
  expect(fleet.replicas().map((each) => each.generation)).toContain(unresolved.generation);
});
