import { expect, test } from "vitest";
import { decryptEnv } from "../../../../../node/src/services/deployments/member/openSecrets.ts";
import { deploymentSpec } from "../../../../../node/src/services/deployments/spec.ts";
import type { Deployment } from "../../../../../node/src/services/deployments/tables.ts";
import { type Env, sealEnv, serveEnvKey } from "../../../../../node/src/services/sealedEnv.ts";

const chain = { chainId: 31_337, contract: `0x${"c".repeat(40)}`, confirmations: 1 };
const at = {
  chain,
  secret: async () => "11".repeat(32),
  formerSecrets: async () => [],
  sign: () => "",
};

async function sealAndDecrypt(env: Env): Promise<Env> {
  const { publicKey } = (await (await serveEnvKey(at, "deployments")).json()) as {
    publicKey: string;
  };
  const owner = { ...chain, service: "deployments", owner: "web" } as const;
  const sealedEnv = await sealEnv(env, publicKey, owner);
  const spec = deploymentSpec.parse({ image: "web:1", env: { A: "1", B: "2" }, sealedEnv });
  return decryptEnv(at, { name: "web", spec } as Deployment);
}

test("sealed variables override plain variables", async () => {
  expect(await sealAndDecrypt({ B: "secret" })).toEqual({ A: "1", B: "secret" });
});

test.each<Env>([{ A: "sec\0ret" }, { "": "secret" }, { "A=B": "secret" }, { "A\0": "secret" }])(
  "invalid sealed variables are refused without quoting them: %j",
  async (env) => {
    const refusal = await sealAndDecrypt(env).catch((error: Error) => error.message);
    expect(refusal).toMatch(/^expected sealed variables that a program can have/);
    expect(refusal).not.toMatch(/sec|ret/);
  },
);
