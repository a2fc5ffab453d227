import { expect, test } from "vitest";
import { deployments } from "../../../../node/src/optional/deployments/index.ts";
import { heartbeat } from "../../../../node/src/optional/deployments/tables.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";

const report = { report: "sign", schema: heartbeat };
const emptyHeartbeat = {
  reason: null,
  sealed: null,
  replicas: {},
  gone: [],
  images: {},
  silent: {},
};
const capacity = { cpu: 4, memoryMb: 1_000 };

test("the machine list shows each member's capacity, its usage, and whether it is lost", async () => {
  const cluster = inMemory([deployments]);
  const [first = "", second = "", third = ""] = cluster.cluster.members;
  cluster.report(report, { ...emptyHeartbeat, beat: "a/1", capacity }, [first, second]);
  const reason = "it has no container engine (DOCKER_SOCKET)";
  cluster.report(report, { ...emptyHeartbeat, beat: "b/1", capacity: null, reason }, [third]);
  const resources = { cpu: 0.5, memoryMb: 100 };
  const body = { name: "web", image: `sha256:${"a".repeat(64)}`, replicas: 2, resources };
  cluster.call("POST /api/v1/deployments", { body, caller: "ann" });
  await cluster.advance(1_000);
  const machines = () => cluster.call("GET /api/v1/machines").body;
  const used = (usage: object) => expect.objectContaining({ used: usage, capacity, lost: false });
  expect(machines()).toHaveLength(cluster.cluster.members.length);
  expect(machines()).toContainEqual(
    expect.objectContaining({ member: third, reason, lost: false }),
  );
  expect(machines().filter(({ member }: { member: string }) => member !== third)).toEqual([
    used(resources),
    used(resources),
  ]);
  const silent = { [second]: { beat: "a/1", ms: 10_000 } };
  cluster.report(report, { ...emptyHeartbeat, beat: "a/2", capacity, silent }, [first]);
  await cluster.advance(1_000);
  expect(machines()).toContainEqual(
    expect.objectContaining({ member: second, lost: true, used: { cpu: 0, memoryMb: 0 } }),
  );
});
