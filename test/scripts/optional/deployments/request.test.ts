import { expect, test } from "vitest";
import { RefusedError } from "../../../../node/client/index.ts";
import { deploymentSpec } from "../../../../node/src/optional/deployments/spec.ts";
import { parseImageOptions } from "../../../../scripts/optional/deployments/cli.ts";
import type { Cluster } from "../../../../scripts/optional/deployments/open.ts";
import { buildRequest, requireAccepted } from "../../../../scripts/optional/deployments/request.ts";

import { parseDeploymentRequests } from "../../../../scripts/optional/deployments/specOptions.ts";

/**
 * @param spec the spec of the deployment with that name; null if there is none
 * @param lookup what the members find when they look its tag up again
 */
function clusterWith(
  spec: object | null,
  lookup: Awaited<ReturnType<Cluster["lookUpImage"]>> = { image: "web@sha256:old" },
) {
  const problem = {
    status: 404,
    code: "deployment.unknown",
    title: "",
    outcome: "definite",
  } as const;
  const call = async () => {
    if (spec !== null) return { name: "web", spec, image: "web@sha256:old" };
    throw new RefusedError(problem, { outcome: "definite", idempotencyKey: null });
  };
  return {
    call: call as unknown as Cluster["call"],
    seal: async () => "sealed",
    isSameEnv: async () => false,
    fetchSealingId: async () => "key",
    lookUpImage: async () => lookup,
  };
}

const request = { name: "web", settings: { image: "web:2", resources: { cpu: 1 } }, secrets: {} };

test("an existing deployment is sent only the given settings, and keeps the rest", async () => {
  const before = deploymentSpec.parse({
    image: "web:1",
    replicas: 3,
    env: { A: "1" },
    ports: [{ port: 80 }],
    resources: { cpu: 2, memoryMb: 64 },
  });
  const { body, fullSpec, kept } = await buildRequest(clusterWith(before), request);
  expect(body).toEqual(request.settings);
  expect(fullSpec).toEqual({ ...before, image: "web:2", resources: { cpu: 1, memoryMb: 64 } });
  expect([...kept].sort()).toEqual(["env", "ports", "replicas", "resources.memoryMb"]);
});

test("a health check may use a port that the deployment already has", async () => {
  const before = deploymentSpec.parse({ image: "web:1", ports: [{ port: 80 }] });
  const settings = { image: "web:2", health: { kind: "tcp", port: 80 } } as const;
  const { body } = await buildRequest(clusterWith(before), { ...request, settings });
  expect(body).toEqual(settings);
  await expect(buildRequest(clusterWith(null), { ...request, settings })).rejects.toThrow(
    "health.port",
  );
});

test.each([
  [["web:1", "--at-most-once", "--replicas", "2"], "replicas: expected at most 1 with"],
  [["Web:1"], "image: expected an image, such as"],
  [["web:1", "--capability", "SYS_ADMIN"], "capabilities.0: expected"],
  [["web:1", "--name", "Web"], "name: expected a name"],
])("an invalid spec is refused before anything is sent: %j", async (args, reason) => {
  const { image, ...options } = parseImageOptions(args);
  const [first = request] = await parseDeploymentRequests(image, options);
  const building = buildRequest(clusterWith(null), first);
  await expect(building).rejects.toThrow(reason);
});

test("a new deployment inherits no settings, and its secrets are encrypted", async () => {
  const { fullSpec, kept } = await buildRequest(clusterWith(null), {
    ...request,
    secrets: { A: "1" },
  });
  expect([fullSpec, kept]).toEqual([{ ...request.settings, sealedEnv: "sealed" }, []]);
});

test("a Compose service that the members would refuse is reported before any service is changed", async () => {
  const requests = [{ name: "web", fullSpec: { image: "web:2" } }];
  await requireAccepted(clusterWith({}), requests);
  await expect(requireAccepted(clusterWith(null), requests)).rejects.toThrow(
    "nothing was changed, because of web: ",
  );
});

test("a tag is looked up again, and counts as a change only if it has moved", async () => {
  const before = deploymentSpec.parse(request.settings);
  expect(await buildRequest(clusterWith(before), request)).toMatchObject({
    changes: [],
    hasTagMoved: false,
  });
  expect(
    await buildRequest(clusterWith(before, { image: "web@sha256:new" }), request),
  ).toMatchObject({
    changes: [{ field: "resolvedImage", from: "web@sha256:old", to: "web@sha256:new" }],
    hasTagMoved: true,
  });
});

test("a tag that cannot be looked up keeps its image, with a warning", async () => {
  const cluster = clusterWith(deploymentSpec.parse(request.settings), { problem: "no registry" });
  expect(await buildRequest(cluster, request)).toMatchObject({
    hasTagMoved: false,
    warnings: ["web:2 could not be looked up again, so web keeps web@sha256:old: no registry"],
  });
});
