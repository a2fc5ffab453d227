import { expect, test } from "vitest";
import { createFleet, image } from "../fleet.ts";

const shop = { name: "shop", service: "db" };
const blog = { name: "blog", service: "db" };
const volumes = [{ name: "data", path: "/data" }];
const taken = { status: 409, body: { code: "deployment.taken" } };

/** Runs `web` with a volume and a secret. */
async function startOwner(project: object | undefined) {
  const fleet = createFleet();
  await fleet.say();
  async function send(route: string, spec: object, query: object | null = null) {
    const body = { image, ...(!route.includes(":name") && { name: "web" }), ...spec };
    const response = fleet.cluster.call(route, {
      params: { name: "web" },
      body,
      query,
      caller: "ann",
    });
    await fleet.cluster.advance(0);
    return response;
  }
  await send("POST /deploy", { project, volumes, sealedEnv: "abcd" });
  await fleet.become("healthy");
  return {
    ...fleet,
    send,
    readSpec: async () => (await fleet.call("GET /api/v1/deployments/:name")).body.spec,
    listVolumes: () => fleet.cluster.call("GET /api/v1/volumes").body,
    async remove() {
      const gone = fleet.replicas().map(({ id }) => `web/${id}`);
      await fleet.call("DELETE /api/v1/deployments/:name");
      await fleet.say({ gone });
    },
  };
}

test.each(["POST /deploy", "PUT /api/v1/deployments/:name", "POST /api/v1/deployments/:name/plan"])(
  "%s refuses a name that belongs to another project or service",
  async (route) => {
    const { send, readSpec } = await startOwner(shop);
    const before = await readSpec();
    const refusal = await send(route, { project: blog });
    expect(refusal).toMatchObject(taken);
    expect(refusal.body.detail).toMatch(/project shop, and not to .* project blog.*\?replace=true/);
    expect(await send(route, { project: { ...shop, service: "cache" } })).toMatchObject(taken);
    expect(await readSpec()).toEqual(before);
    expect((await send(route, { project: shop })).status).toBe(200);
  },
);

test("a change without a project stays in the project, and a whole spec without one is refused", async () => {
  const { send, readSpec } = await startOwner(shop);
  await send("POST /deploy", { replicas: 2 });
  expect(await readSpec()).toMatchObject({ project: shop, replicas: 2, sealedEnv: "abcd" });
  expect(await send("PUT /api/v1/deployments/:name", {})).toMatchObject(taken);
});

test.each([blog, undefined])(
  "?replace gives the name to the project %j, without the former owner's settings",
  async (project) => {
    const { send, call, readSpec } = await startOwner(shop);
    expect((await send("POST /deploy", { project }, { replace: "true" })).status).toBe(200);
    const spec = await readSpec();
    expect([spec.project, spec.sealedEnv, spec.volumes]).toEqual([project, null, undefined]);
    expect(await call("POST /api/v1/deployments/:name/rollback")).toMatchObject(taken);
  },
);

test("the volumes of a removed deployment keep its name for its project", async () => {
  const { send, remove, listVolumes } = await startOwner(shop);
  const [{ id }] = listVolumes();
  await remove();
  expect(listVolumes()).toMatchObject([{ id, project: shop, replica: null }]);
  for (const project of [blog, undefined]) {
    const refusal = await send("POST /api/v1/deployments", { project, volumes });
    expect(refusal).toMatchObject(taken);
    expect(refusal.body.detail).toContain("the volumes that web has left");
  }
  await send("POST /deploy", { project: shop, volumes });
  expect(listVolumes()).toMatchObject([{ id, project: shop, replica: expect.any(String) }]);
});

test("volumes that were taken with ?replace belong to their new owner after its removal", async () => {
  const { send, remove, listVolumes } = await startOwner(shop);
  await remove();
  await send("POST /deploy", { volumes }, { replace: "true" });
  await remove();
  expect(listVolumes()).toMatchObject([{ project: null }]);
  expect(await send("POST /deploy", { project: shop })).toMatchObject(taken);
});

test("a name is free once its deployment and its volumes are removed", async () => {
  const { send, remove, listVolumes, cluster } = await startOwner(shop);
  await remove();
  const params = { name: "web", id: listVolumes()[0].id };
  cluster.call("DELETE /api/v1/deployments/:name/volumes/:id", {
    params,
    query: {},
    caller: "ann",
  });
  expect((await send("POST /deploy", { project: blog })).status).toBe(200);
});

test("a deployment without a project is adopted only by a service of the same name", async () => {
  const { send, call, readSpec } = await startOwner(undefined);
  expect(await send("POST /deploy", { project: shop })).toMatchObject(taken);
  const project = { name: "shop", service: "web" };
  await send("POST /deploy", { project });
  expect(await readSpec()).toMatchObject({ project, sealedEnv: "abcd" });
  expect((await call("POST /api/v1/deployments/:name/rollback")).status).toBe(200);
});

test("a contract's order does not take over a project's service", async () => {
  const { call, readSpec } = await startOwner(shop);
  const args = { name: "web", image, replicas: 3, spec: "" };
  await call("POST /events", { name: "ImageDeployment", args });
  expect(await readSpec()).toMatchObject({ project: shop, replicas: 1 });
});
