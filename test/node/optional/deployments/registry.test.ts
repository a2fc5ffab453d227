import { expect, test } from "vitest";
import { buildRegistryAuth } from "../../../../node/src/optional/deployments/member/openSecrets.ts";
import { loginOwner, parseRegistry } from "../../../../node/src/optional/deployments/registry.ts";
import { deploymentSpec } from "../../../../node/src/optional/deployments/spec.ts";
import type { Deployment } from "../../../../node/src/optional/deployments/tables.ts";
import { sealEnv, serveEnvKey } from "../../../../node/src/services/sealedEnv.ts";

test.each([
  ["nginx:1.29", "index.docker.io"],
  ["ann/web:1", "index.docker.io"],
  ["registry.example/web:1", "registry.example"],
  ["localhost/web", "localhost"],
  ["127.0.0.1:5000/shop/web@sha256:11", "127.0.0.1:5000"],
])("the registry of %s is %s", (image, registry) => {
  expect(parseRegistry(image)).toBe(registry);
});

test("registry credentials are sent only to the registry that they were sealed for", async () => {
  const chain = { chainId: 31_337, contract: `0x${"c".repeat(40)}`, confirmations: 1 };
  const at = {
    chain,
    secret: async () => "11".repeat(32),
    formerSecrets: async () => [],
    sign: () => "",
  };
  const { publicKey } = (await (await serveEnvKey(at, "deployments")).json()) as {
    publicKey: string;
  };
  const [login, image] = [{ username: "ann", password: "secret" }, "registry.example/web:1"];
  const owner = { ...chain, service: "deployments", owner: loginOwner("web", image) } as const;
  const registryAuth = await sealEnv(login, publicKey, owner);
  const headersFor = (overrides: { image: string; sealedEnv?: string }, name = "web") =>
    buildRegistryAuth(at, {
      name,
      spec: deploymentSpec.parse({ registryAuth, ...overrides }),
    } as Deployment);

  const { "x-registry-auth": authHeader = "" } = await headersFor({
    image: "registry.example/shop:2",
  });
  expect(JSON.parse(Buffer.from(authHeader, "base64url").toString())).toEqual({
    ...login,
    serveraddress: "registry.example",
  });
  expect(await headersFor({ image: "registry.evil/web:1" })).toEqual({});
  expect(await headersFor({ image }, "copy")).toEqual({});
});
