import { expect, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

const three = { name: "web", image, replicas: 3 };

test("contract events change deployments, and reverted events are undone", async () => {
  const fleet = createFleet();
  await fleet.say();
  const event = (name: string, args: object) => fleet.call("POST /events", { name, args });
  const shown = async () => (await fleet.call("GET /api/v1/deployments/:name")).body;
  await event("ImageDeployment", { ...three, spec: '{"egress": true}' });
  expect(await shown()).toMatchObject({ by: "contract", spec: { egress: true, replicas: 3 } });
  await event("ReplicasChanged", { name: "web", replicas: 1 });
  expect(await shown()).toMatchObject({ spec: { egress: true, replicas: 1 } });
  await event("ReplicasChanged", { name: "web", replicas: 65_000 });
  await event("ReplicasChanged", { name: "nobody", replicas: 1 });
  expect(await shown()).toMatchObject({ spec: { replicas: 1 } });
  await event("ImageRemoved", { name: "web" });
  expect((await shown()).code).toBe("deployment.unknown");
  await fleet.call("POST /reorganization");
  expect(await shown()).toMatchObject({ spec: { egress: true, replicas: 1 } });
  const { status } = await fleet.call("POST /api/v1/deployments/:name/rollback");
  expect(status).toBe(409);
});

const deploys = { name: "ImageDeployment", args: { ...three, spec: "" } };
const removes = { name: "ImageRemoved", args: { name: "web" } };

test.each([
  ["new", deploys, false],
  ["taken over", deploys, true],
  ["removed", removes, true],
])(
  "a user's change to a deployment that was %s survives the chain reverting that event",
  async (_, order, isThere) => {
    const fleet = createFleet();
    await fleet.say();
    if (isThere) await fleet.call("POST /deploy", { name: "web", image });
    await fleet.call("POST /events", order);
    const its = { image, replicas: 2 };
    expect((await fleet.call("POST /deploy", { name: "web", ...its })).status).toBe(200);
    const shown = async () => (await fleet.call("GET /api/v1/deployments/:name")).body;
    for (let times = 0; times < 2; times += 1) {
      await fleet.call("POST /reorganization");
      expect(await shown()).toMatchObject({ by: "ann", spec: its });
      // The same order, in another block.
      await fleet.call("POST /events", order);
      expect(await shown()).toMatchObject({ by: "ann", spec: its });
    }
  },
);

test("a deployment that a user removed stays removed when the chain reverts the contract's change to it", async () => {
  const fleet = createFleet();
  await fleet.call("POST /deploy", { name: "web", image });
  await fleet.call("POST /events", deploys);
  await fleet.call("DELETE /api/v1/deployments/:name");
  await fleet.call("POST /reorganization");
  expect((await fleet.call("GET /api/v1/deployments")).body).toEqual([]);
});
