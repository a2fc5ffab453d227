/** What users are told about where replicas run, and why some do not. */
import { expect, test } from "vitest";
import { deployments } from "../../../../node/src/optional/deployments/index.ts";
import { createFleet, image } from "./fleet.ts";

function createObservedFleet() {
  const fleet = createFleet();
  return { ...fleet, shown: async () => (await fleet.call("GET /api/v1/deployments/:name")).body };
}

test("a deployment reports that no member can resolve its tag, until a member has a Docker engine", async () => {
  const { call, say, members, shown } = createObservedFleet();
  await call("POST /deploy", { image: "web:1" });
  const reason = "it has no container engine (DOCKER_SOCKET)";
  await say({ capacity: null, reason }, members.slice(0, 1));
  expect((await shown()).waiting).toBe(`no member can: ${reason}; 2 not heard yet`);
  await say({ capacity: null, reason });
  expect((await shown()).waiting).toBe(`no member can: ${reason}`);
  await say({}, members.slice(0, 1));
  expect((await shown()).waiting).toBeNull();
});

test("a deployment without room reports what it needs and what is free at each member", async () => {
  const { call, say, shown } = createObservedFleet();
  await say();
  await call("POST /deploy", { image, replicas: 4, resources: { cpu: 2.5 } });
  expect((await shown()).waiting).toContain(
    "no room for 1 more: each needs 2.5 CPUs and 256 MB; free are 1.5 CPUs and 3840 MB at node",
  );
});

test("an at-most-once replica on a silent member is shown as silent, and loses its URL once it must have stopped", async () => {
  const { call, say, miss, replicas, shown } = createObservedFleet();
  await say();
  await call("POST /deploy", { image, policy: { atMostOnce: true } });
  const [{ id, member } = { id: "", member: "" }] = replicas();
  const urls = [{ port: 80, url: "http://a:1" }];
  const report = { state: "healthy", reason: null, exitCode: null, restarts: 0, urls } as const;
  await say({ replicas: { [`web/${id}`]: report } }, [member]);
  await miss(member, 12_000);
  const reason = "its member has been silent for 12 s; it starts elsewhere after 50 s";
  expect(await shown()).toMatchObject({
    healthy: 0,
    urls: ["http://a:1"],
    replicas: [{ state: "silent", reason }],
  });
  await miss(member, 30_000);
  expect(await shown()).toMatchObject({ urls: [], replicas: [{ state: "silent", urls: [] }] });
});

test.each([
  [null, "spread: ", 2],
  ["binpack", "binpack: ", 1],
  ["pareto", "pareto: ", 2],
])(
  "replicas are placed by the operator's strategy %s, and each replica reports that strategy",
  async (strategy, expectedPrefix, memberCount) => {
    const { call, say, replicas } = createObservedFleet();
    await say();
    await call("POST /strategy", { jobs: null, containers: strategy });
    for (const name of ["web", "shop"]) await call("POST /deploy", { name, image });
    const both = [...replicas("web"), ...replicas("shop")];
    expect(both).toMatchObject(
      Array(2).fill({ placement: expect.stringContaining(expectedPrefix) }),
    );
    expect(new Set(both.map(({ member }) => member)).size).toBe(memberCount);
  },
);

test("a deployment that uses no new feature is stored with exactly the fields that release e48c7c7e reads", async () => {
  const { call, cluster, members } = createObservedFleet();
  await call("POST /deploy", { image });
  const at = cluster.at(deployments, members[0] ?? "", async () => null);
  const spec = at.read((c) => c.deployments.get("web")?.spec);
  expect(Object.keys(spec ?? {}).join(" ")).toBe(
    "replicas image command env sealedEnv ports egress resources writable capabilities health registryAuth constraints spread update policy",
  );
  expect(Object.keys(spec?.policy ?? {})).toEqual([
    "atMostOnce",
    "stopAfterDisconnectMs",
    "restart",
  ]);
});
