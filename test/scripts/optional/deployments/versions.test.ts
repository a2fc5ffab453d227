/** `deployment versions` and `rollback` say what differs between versions. */
import { expect, test } from "vitest";
import { createDeploymentsService } from "../../../../node/src/optional/deployments/index.ts";
import type { Cluster } from "../../../../scripts/optional/deployments/open.ts";
import { rollBack } from "../../../../scripts/optional/deployments/rollBack.ts";
import { showVersions } from "../../../../scripts/optional/deployments/tables.ts";
import { createFleet, image } from "../../../node/optional/deployments/fleet.ts";

async function afterUpdate(): Promise<Pick<Cluster, "call">> {
  const machine = { socket: null, isSealed: false, memoryMb: null };
  const fleet = createFleet(createDeploymentsService(machine, { first: 9_000, last: 9_009 }));
  await fleet.say();
  const served = { ports: [{ port: 80 }], front: [{ port: 80, at: 9_000 }] };
  for (const settings of [{ env: { A: "1" } }, { env: { A: "2" }, replicas: 2, ...served }]) {
    await fleet.call("POST /deploy", { name: "web", image, ...settings });
    await fleet.become("healthy");
  }
  const call = async (route: string) => (await fleet.call(route)).body;
  return { call } as Pick<Cluster, "call">;
}

test("each version is listed with its changes, excluding the replica count", async () => {
  const { text } = await showVersions(await afterUpdate(), "web");
  expect(text.split("\n").slice(1)).toEqual([
    expect.stringMatching(/^2, runs now /),
    '  - env.A: "1"',
    '  + env.A: "2"',
    "  - ports: []",
    '  + ports: [{"port":80,"published":null}]',
    '  + front: [{"port":80,"at":9000}]',
    expect.stringMatching(/^1 /),
  ]);
});

test("a rollback shows what it changes, and why it closes a front (load balancer) port", async () => {
  const text = await rollBack(await afterUpdate(), { name: "web" });
  expect(text).toContain('- env.A: "2"\n+ env.A: "1"');
  expect(text).toContain("The front 9000 is closed, because this version has no port 80.");
});
