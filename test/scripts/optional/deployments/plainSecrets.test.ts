/** A variable that is given with --secret is not stored in clear as well. */
import { expect, test } from "vitest";
import { deploymentSpec } from "../../../../node/src/optional/deployments/spec.ts";
import type { Cluster } from "../../../../scripts/optional/deployments/open.ts";
import { buildRequest } from "../../../../scripts/optional/deployments/request.ts";
import type { DeploymentRequest } from "../../../../scripts/optional/deployments/specOptions.ts";

const image = "web:1";
const env = { MODE: "fast", PASSWORD: "hunter2" };

function build(overrides: object, storedEnv = {}) {
  const view = { name: "web", image: null, spec: deploymentSpec.parse({ image, env: storedEnv }) };
  const cluster = { call: async () => view, seal: async () => "0000" };
  const request = { name: "web", settings: { image }, secrets: { PASSWORD: "hunter2" } };
  return buildRequest(
    cluster as unknown as Cluster,
    { ...request, ...overrides } as DeploymentRequest,
  );
}

test.each([
  ["--env", { settings: { image, env } }, {}, []],
  ["the running version", {}, env, [expect.stringContaining("stays readable in earlier versions")]],
])("a secret replaces the plain variable from %s", async (_, request, stored, expected) => {
  const { body, fullSpec, warnings } = await build(request, stored);
  for (const sent of [body, fullSpec])
    expect([sent.env, sent.sealedEnv]).toEqual([{ MODE: "fast" }, "0000"]);
  expect(warnings).toEqual(expected);
});

test("a secret with a new name leaves the plain variables alone", async () => {
  const { body, kept, warnings } = await build({}, { MODE: "fast" });
  expect([body.env, kept, warnings]).toEqual([undefined, ["env"], []]);
});
