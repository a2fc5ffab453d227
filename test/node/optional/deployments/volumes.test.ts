import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

const volumes = [{ name: "data", path: "/data" }];
type VolumeView = { id: string; member: string; wanted: boolean; replica: string | null };

async function startDeployment(replicas: number) {
  const fleet = createFleet();
  await fleet.say();
  const deploy = (overrides: object) =>
    fleet.call("POST /deploy", { name: "web", image, ...overrides });
  /** Members do all that they are asked, until nothing changes. */
  async function settle(): Promise<void> {
    const isSettled = () => fleet.replicas().every(({ state }) => state === "healthy");
    for (let turn = 0; turn < 20 && !isSettled(); turn += 1) {
      const members = fleet.replicas().map(({ member }) => member);
      expect(new Set(members).size, "two replicas share a volume").toBe(members.length);
      await fleet.become("healthy");
      await fleet.stopAsked();
    }
    expect(isSettled()).toBe(true);
  }
  await deploy({ replicas, volumes });
  await settle();
  return {
    ...fleet,
    deploy,
    settle,
    used: () => fleet.replicas().flatMap(({ id }) => fleet.rowOf(`web/${id}`)?.volumes ?? []),
    listed: (): readonly VolumeView[] => fleet.cluster.call("GET /api/v1/volumes").body,
    shown: async () => (await fleet.call("GET /api/v1/deployments/:name")).body,
    async removeVolume(id = "", force = "false") {
      const request = { params: { name: "web", id }, query: { force }, caller: "ann" };
      const response = fleet.cluster.call("DELETE /api/v1/deployments/:name/volumes/:id", request);
      await fleet.cluster.advance(0);
      return response;
    },
  };
}

test("replicas keep the same volumes through any sequence of updates and scaling", async () => {
  const change = fc.record({ replicas: fc.nat(3), version: fc.nat(2) });
  const property = fc.property(fc.array(change, { maxLength: 6 }), async (changes) => {
    const fleet = await startDeployment(1);
    const seen = new Map([[1, fleet.used()]]);
    for (const { replicas, version } of changes) {
      await fleet.deploy({ replicas, env: { VERSION: `${version}` } });
      await fleet.settle();
      const { generation } = await fleet.shown();
      expect(fleet.replicas()).toMatchObject(Array(replicas).fill({ generation }));
      const used = fleet.used().toSorted();
      expect(used).toEqual(seen.get(replicas) ?? used);
      seen.set(replicas, used);
    }
    expect(fleet.listed()).toHaveLength(Math.max(...seen.keys()));
  });
  await fc.assert(property, { seed: 1, numRuns: 12 });
});

test("an update stops one replica at a time", async () => {
  const { deploy, replicas } = await startDeployment(3);
  await deploy({ env: { VERSION: "2" } });
  expect(
    replicas()
      .map(({ state }) => state)
      .toSorted(),
  ).toEqual(["healthy", "healthy", "stopping"]);
});

test("an update of a deployment with volumes proceeds alongside the replicas of other deployments", async () => {
  const { call, deploy, settle, replicas, shown } = await startDeployment(1);
  await call("POST /deploy", { name: "shop", image, replicas: 3 });
  await deploy({ env: { VERSION: "2" } });
  await settle();
  expect(replicas()).toMatchObject([{ generation: (await shown()).generation }]);
});

test("a replica with a volume stays on a silent member, and no update stops another replica meanwhile", async () => {
  const { deploy, miss, say, replicas, shown } = await startDeployment(2);
  const before = replicas();
  await miss(before[0]?.member ?? "", 3_600_000);
  expect((await shown()).replicas).toMatchObject([
    { state: "silent", reason: expect.stringContaining("it stays there") },
    { state: "healthy" },
  ]);
  await say();
  expect(replicas()).toEqual(before);
  await miss(before[0]?.member ?? "", 10_000);
  await deploy({ env: { VERSION: "2" } });
  expect(replicas().map(({ wanted }) => wanted)).toEqual([true, true]);
  expect((await shown()).waiting).toContain("which is silent");
});

test("a replica starts elsewhere with an empty volume only if the volume's removal is forced", async () => {
  const { miss, say, listed, replicas, removeVolume } = await startDeployment(1);
  const [{ id, member } = { id: "", member: "" }] = listed();
  await miss(member, 10_000);
  expect((await removeVolume(id)).body.code).toBe("volume.used");
  await removeVolume(id, "true");
  expect(replicas().map((each) => [each.state, each.member === member])).toEqual([
    ["lost", true],
    ["pending", false],
  ]);
  const other = listed().find((each) => each.id !== id);
  // Only the volume's own member can report its deletion, and only if it was asked to.
  await say({ deletedVolumes: [`web/${id}`, `web/${other?.id}`] }, [other?.member ?? ""]);
  expect(listed()).toHaveLength(2);
  await say({ deletedVolumes: [`web/${id}`] }, [member]);
  expect(listed()).toEqual([other]);
});

test("volumes outlive their deployment, and the next deployment of the same name gets them", async () => {
  const { call, say, members, deploy, settle, listed, used } = await startDeployment(2);
  const before = used().toSorted();
  const gone = listed().map(({ replica }) => `web/${replica}`);
  await call("DELETE /api/v1/deployments/:name");
  await say({ gone }, members);
  expect(listed()).toMatchObject(Array(2).fill({ wanted: true, replica: null }));
  await deploy({ replicas: 2, volumes });
  await settle();
  expect(used().toSorted()).toEqual(before);
});

test.each([
  [{ volumes: [...volumes, { name: "other", path: "/data/" }] }, "each name and each path once"],
  [{ volumes, writable: ["/data"] }, "either in memory or on a volume"],
  [{ volumes, update: { maxUnavailable: 0 } }, "maxUnavailable above 0"],
  [{ volumes: [{ name: "../a", path: "/data" }] }, "expected at most 40 letters"],
  [{ volumes: [{ name: "a", path: "/x/../proc" }] }, "volumes: expected folders without"],
])("invalid volumes are refused: %j", async (overrides, expectedMessage) => {
  const { status, body } = await createFleet().call("POST /deploy", { image, ...overrides });
  expect([status, body.detail]).toEqual([400, expect.stringContaining(expectedMessage)]);
});
