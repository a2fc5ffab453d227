/** Replicas with `restart: "never"`, which is what a Compose service without `restart` gets. */
import { expect, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

async function loseMember(state: "healthy" | "exited", exitCode: number | null) {
  const fleet = createFleet();
  await fleet.say();
  await fleet.call("POST /deploy", { name: "web", image, policy: { restart: "never" } });
  await fleet.become(state, fleet.replicas(), exitCode);
  const [{ member } = { member: "" }] = fleet.replicas();
  await fleet.miss(member, 3_600_000);
  return fleet.replicas().map((each) => ({ wanted: each.wanted, isMoved: each.member !== member }));
}

const moved = [
  { wanted: false, isMoved: false },
  { wanted: true, isMoved: true },
];

test("a running replica is moved when its member dies", async () => {
  expect(await loseMember("healthy", null)).toEqual(moved);
});

test("a task that succeeded does not run again when its member dies", async () => {
  expect(await loseMember("exited", 0)).toEqual([{ wanted: true, isMoved: false }]);
});

test("a task that failed is tried again elsewhere when its member dies", async () => {
  expect(await loseMember("exited", 1)).toEqual(moved);
});
