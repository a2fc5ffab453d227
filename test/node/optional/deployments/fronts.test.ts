import { expect, test } from "vitest";
import {
  listFronts,
  roundRobinRoutes,
} from "../../../../node/src/optional/deployments/front/fronts.ts";
import {
  createDeploymentsService,
  deployments,
} from "../../../../node/src/optional/deployments/index.ts";
import { createFleet, image } from "./fleet.ts";

const range = { first: 9_000, last: 9_009 };
const specWithFront = (port: number) => ({
  image,
  replicas: 3,
  ports: [{ port }],
  front: [{ port, at: 9_000 }],
});

async function startWeb() {
  const fleet = createFleet(
    createDeploymentsService({ socket: null, isSealed: false, memoryMb: null }, range),
  );
  await fleet.say();
  await fleet.call("POST /deploy", { name: "web", ...specWithFront(80) });
  const member = fleet.cluster.at(deployments, fleet.members[0] ?? "", async () => null);
  function front() {
    const found = member.read((c) => listFronts(c, range)).get(9_000);
    if (found === undefined) throw new Error("there is no front");
    return found;
  }
  return { ...fleet, front };
}

test("a front (load balancer) routes to healthy replicas round-robin, with the other replicas as fallbacks", async () => {
  const { front, replicas, become } = await startWeb();
  expect(roundRobinRoutes(front(), 0)).toEqual([]);
  const healthy = replicas().slice(0, 2);
  await become("healthy", healthy);
  const [one, other] = healthy.map(({ member, id }) => ({ member, target: id }));
  expect([0, 1, 2].map((nth) => roundRobinRoutes(front(), nth))).toEqual([
    [one, other],
    [other, one],
    [one, other],
  ]);
});

test("a replica gets no more connections once it is asked to stop, or its member is lost", async () => {
  const { front, call, become, miss } = await startWeb();
  await become("healthy");
  await call("PATCH /api/v1/deployments/:name", { replicas: 2 });
  const [lost, left, ...more] = roundRobinRoutes(front(), 0);
  expect(more).toEqual([]);
  await miss(lost?.member ?? "", 60_000);
  expect(roundRobinRoutes(front(), 0)).toEqual([left]);
});

test("a front (load balancer) reaches each replica at that replica's port while an update changes the port", async () => {
  const { front, call, become, replicas } = await startWeb();
  await become("healthy");
  const old = new Set(replicas().map(({ id }) => id));
  await call("PUT /api/v1/deployments/:name", specWithFront(81));
  await become(
    "healthy",
    replicas()
      .filter(({ id }) => !old.has(id))
      .slice(0, 1),
  );
  const reached = front().backends.map(({ replica, port }) => `${old.has(replica.id)} ${port}`);
  expect(new Set(reached)).toEqual(new Set(["true 80", "false 81"]));
});

test("adding a front (load balancer) replaces no replica, and the front records whether other deployments use it", async () => {
  const { front, call, replicas } = await startWeb();
  const before = replicas();
  const two = [9_000, 9_001].map((at) => ({ port: 80, at }));
  expect((await call("POST /deploy", { name: "web", image, front: two })).status).toBe(200);
  expect(replicas()).toEqual(before);
  expect(front().isUsed).toBe(false);
  await call("POST /deploy", { name: "shop", image, uses: ["web"] });
  expect(front().isUsed).toBe(true);
});

test.each([
  [specWithFront(80), 409, "port 9000 is in front of web"],
  [{ ...specWithFront(80), front: [{ port: 80, at: 8_080 }] }, 409, "9000 to 9009, got 8080"],
  [{ image, ports: [{ port: 80, published: 9_001 }] }, 409, "expected a port outside of"],
  [{ ...specWithFront(80), front: [{ port: 81, at: 9_001 }] }, 400, "among the ports"],
])("the invalid front (load balancer) setting %j is refused", async (spec, status, words) => {
  const response = await (await startWeb()).call("POST /deploy", { name: "shop", ...spec });
  expect([response.status, JSON.stringify(response.body)]).toEqual([
    status,
    expect.stringContaining(words),
  ]);
});

test("a rollback or plan is refused if another deployment now uses its load balancer port", async () => {
  const { call, become } = await startWeb();
  await become("healthy");
  await call("PUT /api/v1/deployments/:name", { image });
  expect((await call("POST /deploy", { name: "shop", ...specWithFront(80) })).status).toBe(200);
  const refused = { status: 409, body: { code: "front.taken" } };
  expect(await call("POST /api/v1/deployments/:name/rollback")).toMatchObject(refused);
  expect(await call("POST /api/v1/deployments/:name/plan", specWithFront(80))).toMatchObject(
    refused,
  );
});

test.each([
  ["stays", { ...specWithFront(80), env: { A: "1" } }, [9_000, 9_001], []],
  ["is closed and named if that version lacks its port", specWithFront(81), [9_000], [9_001]],
])(
  "in a rollback, a front (load balancer) that was added later %s",
  async (_, update, open, closed) => {
    const { call, become } = await startWeb();
    await become("healthy");
    const added = { port: update.ports[0]?.port, at: 9_001 };
    await call("PUT /api/v1/deployments/:name", { ...update, front: [...update.front, added] });
    const { body } = await call("POST /api/v1/deployments/:name/rollback");
    expect(body.spec.front).toEqual(open.map((at) => ({ port: 80, at })));
    expect(body.closedFronts).toEqual(closed.map((at) => ({ port: 81, at })));
    const events = JSON.stringify((await call("GET /api/v1/deployments/:name/events")).body);
    expect(events.match(/(?<=closed the front )\d+/g)?.map(Number) ?? []).toEqual(closed);
  },
);

test("a front (load balancer) is refused on members without FRONT_PORTS", async () => {
  const { status, body } = await createFleet().call("POST /deploy", specWithFront(80));
  expect([status, body.detail]).toEqual([409, expect.stringContaining("FRONT_PORTS=9000-9009")]);
});
