import { expect, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

const three = { name: "web", image, replicas: 3 };

test("contract events change deployments, and reverted events are undone", async () => {
  const fleet = createFleet();
  await fleet.say();
  const event = (name: string, args: object) => fleet.call("POST /events", { name, args });
  const getDeployment = async () => (await fleet.call("GET /api/v1/deployments/:name")).body;
  await event("ImageDeployment", { ...three, spec: '{"egress": true}' });
  expect(await getDeployment()).toMatchObject({
    by: "contract",
    spec: { egress: true, replicas: 3 },
  });
  await event("ReplicasChanged", { name: "web", replicas: 1 });
  expect(await getDeployment()).toMatchObject({ spec: { egress: true, replicas: 1 } });
  await event("ReplicasChanged", { name: "web", replicas: 65_000 });
  await event("ReplicasChanged", { name: "nobody", replicas: 1 });
  expect(await getDeployment()).toMatchObject({ spec: { replicas: 1 } });
  await event("ImageRemoved", { name: "web" });
  expect((await getDeployment()).code).toBe("deployment.unknown");
  await fleet.call("POST /reorganization");
  expect(await getDeployment()).toMatchObject({ spec: { egress: true, replicas: 1 } });
  const { status } = await fleet.call("POST /api/v1/deployments/:name/rollback");
  expect(status).toBe(409);
});

const deployEvent = { name: "ImageDeployment", args: { ...three, spec: "" } };
const removeEvent = { name: "ImageRemoved", args: { name: "web" } };

test.each([
  ["new", deployEvent, false],
  ["taken over", deployEvent, true],
  ["removed", removeEvent, true],
])(
  "a user's change to a deployment that was %s survives when the chain reverts that contract event",
  async (_, order, isThere) => {
    const fleet = createFleet();
    await fleet.say();
    if (isThere) await fleet.call("POST /deploy", { name: "web", image });
    await fleet.call("POST /events", order);
    const spec = { image, replicas: 2 };
    expect((await fleet.call("POST /deploy", { name: "web", ...spec })).status).toBe(200);
    const getDeployment = async () => (await fleet.call("GET /api/v1/deployments/:name")).body;
    for (let times = 0; times < 2; times += 1) {
      await fleet.call("POST /reorganization");
      expect(await getDeployment()).toMatchObject({ by: "ann", spec });
      // The same event, in another block.
      await fleet.call("POST /events", order);
      expect(await getDeployment()).toMatchObject({ by: "ann", spec });
    }
  },
);

test("a deployment that a user removed stays removed when the chain reverts the contract's change to it", async () => {
  const fleet = createFleet();
  await fleet.call("POST /deploy", { name: "web", image });
  await fleet.call("POST /events", deployEvent);
  await fleet.call("DELETE /api/v1/deployments/:name");
  await fleet.call("POST /reorganization");
  expect((await fleet.call("GET /api/v1/deployments")).body).toEqual([]);
});
