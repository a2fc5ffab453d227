/** Members that leave by the contract, and the replicas that they run. */
import { expect, onTestFinished, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

async function startDeployment(overrides: object = {}) {
  const fleet = createFleet();
  const { cluster, members } = fleet;
  await fleet.say();
  await fleet.call("POST /deploy", { name: "web", image, ...overrides });
  await fleet.become("healthy");
  const [first] = fleet.replicas();
  if (first === undefined) throw new Error("nothing runs");
  const { member } = first;
  const others = members.filter((each) => each !== member);
  const roster = cluster.cluster.members as string[];
  const departing = cluster.cluster.departing as string[];
  const all = [...roster];
  onTestFinished(() => {
    roster.splice(0, roster.length, ...all);
    departing.length = 0;
  });
  return {
    ...fleet,
    first,
    others,
    async depart() {
      departing.push(member);
      await fleet.say({}, others);
    },
    async beRemoved() {
      roster.splice(roster.indexOf(member), 1);
      departing.length = 0;
      await fleet.say({}, others);
    },
  };
}

test("a departing member's replicas stop once their replacements are healthy, and it gets no new ones", async () => {
  const { first, others, replicas, become, depart, call } = await startDeployment();
  await depart();
  const [old, next] = replicas();
  expect([old, next]).toMatchObject([first, { state: "pending" }]);
  expect(others).toContain(next?.member);
  await become("healthy", replicas().slice(1));
  expect(replicas()).toMatchObject([{ id: first.id, state: "stopping" }, { state: "healthy" }]);
  await call("PATCH /api/v1/deployments/:name", { replicas: 6 });
  expect(replicas().filter(({ member }) => member === first.member)).toHaveLength(1);
});

test("a removed member's replicas start elsewhere immediately", async () => {
  const { first, others, replicas, beRemoved } = await startDeployment();
  await beRemoved();
  const [next] = replicas().filter(({ state }) => state !== "lost");
  expect([next?.state, next?.id]).toEqual(["pending", expect.not.stringMatching(first.id)]);
  expect(others).toContain(next?.member);
});

test("an at-most-once replica moves off a departing member only after it has stopped there", async () => {
  const { replicas, stopAsked, depart } = await startDeployment({ policy: { atMostOnce: true } });
  await depart();
  expect(replicas()).toMatchObject([{ state: "stopping" }]);
  await stopAsked();
  expect(replicas()).toMatchObject([{ state: "pending" }]);
});

test("an at-most-once replica is not replaced immediately if its member was removed before reporting it as stopped", async () => {
  const { first, replicas, beRemoved, miss } = await startDeployment({
    policy: { atMostOnce: true },
  });
  await beRemoved();
  expect(replicas()).toMatchObject([{ id: first.id, state: "healthy" }]);
  await miss(first.member, 50_000);
  expect(replicas().at(-1)).toMatchObject({ state: "pending" });
});

test("a finished task is not rerun when its member leaves", async () => {
  const { first, replicas, become, depart, beRemoved } = await startDeployment({
    policy: { restart: "never" },
  });
  await become("exited", replicas(), 0);
  await depart();
  await beRemoved();
  expect(replicas()).toMatchObject([{ id: first.id, state: "exited" }]);
});
