import { expect, test } from "vitest";
import { createFleet } from "./fleet.ts";

const imageWithDigest = (nth: number) => `web@sha256:${String(nth).padStart(64, "0")}`;

async function deployVersions(healthyCount: number) {
  const fleet = createFleet();
  await fleet.say();
  const settle = async (state: "healthy" | "exited") => {
    await fleet.become(state, fleet.replicas().slice(-1));
    await fleet.stopAsked();
  };
  const deploy = async (nth: number, state: "healthy" | "exited") => {
    await fleet.call("POST /deploy", { name: "web", image: imageWithDigest(nth) });
    await settle(state);
  };
  for (let nth = 1; nth <= healthyCount; nth += 1) await deploy(nth, "healthy");
  return {
    ...fleet,
    deploy,
    settle,
    async versions() {
      const { body } = await fleet.call("GET /api/v1/deployments/:name/versions");
      return body as readonly { number: number; image: string; current: boolean }[];
    },
    rollBackTo: (number: string) =>
      fleet.cluster.call("POST /api/v1/deployments/:name/versions/:number/rollback", {
        params: { name: "web", number },
        caller: "ann",
      }),
  };
}

test("after the rollback of a broken version, the next rollback goes further back", async () => {
  const { call, deploy, versions } = await deployVersions(2);
  await deploy(3, "exited");
  expect(await versions()).toMatchObject([
    { number: 2, image: imageWithDigest(2), current: false, by: "ann" },
    { number: 1, image: imageWithDigest(1), current: false },
  ]);
  const rollBack = async () => (await call("POST /api/v1/deployments/:name/rollback")).body;
  expect(await rollBack()).toMatchObject({
    image: imageWithDigest(2),
    formerImage: imageWithDigest(1),
  });
  expect(await rollBack()).toMatchObject({
    image: imageWithDigest(1),
    formerImage: imageWithDigest(2),
  });
});

test("a rollback to any listed version keeps that version's number, and replaces the running version once it is healthy", async () => {
  const { cluster, replicas, settle, versions, rollBackTo } = await deployVersions(3);
  expect(rollBackTo("1").body.image).toBe(imageWithDigest(1));
  await cluster.advance(0);
  expect(replicas().map(({ state }) => state)).toEqual(["healthy", "pending"]);
  await settle("healthy");
  expect(replicas()).toHaveLength(1);
  expect((await versions()).map(({ number, current }) => [number, current])).toEqual([
    [3, false],
    [2, false],
    [1, true],
  ]);
});

test("a version keeps the settings that it last ran with", async () => {
  const { call, deploy, rollBackTo } = await deployVersions(2);
  rollBackTo("1");
  await call("POST /deploy", { image: imageWithDigest(1), spread: "require" });
  await deploy(3, "healthy");
  expect(rollBackTo("1").body.spec.spread).toBe("require");
});

test("ten versions are kept, and an unknown version number is refused with a list of the valid numbers", async () => {
  const { versions, rollBackTo } = await deployVersions(12);
  expect((await versions()).map(({ number }) => number)).toEqual([12, 11, 10, 9, 8, 7, 6, 5, 4, 3]);
  expect(rollBackTo("2")).toMatchObject({
    status: 404,
    body: { detail: expect.stringContaining("expected one of 3, 4,") },
  });
});

test("scaling creates no version, and removing a deployment deletes its versions", async () => {
  const { call, deploy, versions } = await deployVersions(2);
  await call("PATCH /api/v1/deployments/:name", { replicas: 2 });
  expect(await versions()).toHaveLength(2);
  await call("DELETE /api/v1/deployments/:name");
  await deploy(7, "healthy");
  expect(await versions()).toMatchObject([{ number: 1, image: imageWithDigest(7) }]);
});
