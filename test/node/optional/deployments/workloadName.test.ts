import { expect, test } from "vitest";
import { deploymentSpec } from "../../../../node/src/optional/deployments/spec.ts";
import { computeWorkloadName } from "../../../../node/src/optional/deployments/workloadName.ts";
import { createFleet } from "./fleet.ts";

const image = `bot@sha256:${"4f".repeat(32)}`;

function nameOf(settings: object = {}, deployment: object = {}) {
  const spec = deploymentSpec.parse({ image, login: true, ...settings });
  return computeWorkloadName({ name: "bot", spec, image, ...deployment });
}
const [appId, composeHash] = nameOf()?.split("/") ?? [];

test("a workload's name is the same in every release", () => {
  expect(nameOf()).toBe(
    "11c2e81909ae91149d3ade4a1a8198fe4034c290/28ec7e1db39c4fa9eb067eb6b7c892426357c4f380d9376e73849f1082420557",
  );
});

test.each([
  { command: ["sh"] },
  { entrypoint: ["sh"] },
  { env: { LD_PRELOAD: "/tmp/a.so" } },
  { files: [{ kind: "file", path: "/app/bot.py", content: "print()" }] },
  { health: { kind: "exec", command: ["sh"] } },
  { writable: ["/app"] },
  { workingDir: "/tmp" },
  { user: "0" },
  { egress: true },
])("%j changes the compose hash, and keeps the app ID", (settings) => {
  expect(nameOf(settings)).toMatch(new RegExp(`^${appId}/(?!${composeHash})[0-9a-f]{64}$`));
});

test("the name depends on the resolved image and the deployment's name, and not on its scale", () => {
  expect(nameOf({ image: "bot:1", replicas: 3 })).toBe(nameOf());
  expect(nameOf({}, { image: `bot@sha256:${"00".repeat(32)}` })).not.toBe(nameOf());
  expect(nameOf({}, { name: "other" })).not.toContain(appId);
});

test("there is no name without a login, before the tag is resolved, or with a volume", () => {
  expect([nameOf({ login: false }), nameOf({}, { image: null })]).toEqual([null, null]);
  const volumes = [{ name: "data", path: "/data" }];
  expect(() => nameOf({ volumes })).toThrow("expected no volumes");
  const spec = { ...deploymentSpec.parse({ image, volumes }), login: true };
  expect(nameOf({}, { spec })).toBeNull();
});

test("a deployment with a login shows its workload, and marks its replicas", async () => {
  const fleet = createFleet();
  await fleet.say();
  const { body } = await fleet.call("POST /deploy", { name: "web", image, login: true });
  expect(body.workload).toBe(nameOf({}, { name: "web" }));
  expect(fleet.replicas().map(({ id }) => fleet.rowOf(`web/${id}`)?.login)).toEqual([true]);
});
