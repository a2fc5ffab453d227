import { expect, test } from "vitest";
import {
  decryptEnv,
  decryptFile,
} from "../../../../../node/src/optional/deployments/member/openSecrets.ts";
import { deploymentSpec } from "../../../../../node/src/optional/deployments/spec.ts";
import type { Deployment } from "../../../../../node/src/optional/deployments/tables.ts";
import { type Env, sealEnv, serveEnvKey } from "../../../../../node/src/services/sealedEnv.ts";

const chain = { chainId: 31_337, contract: `0x${"c".repeat(40)}`, confirmations: 1 };
const at = {
  chain,
  secret: async () => "11".repeat(32),
  formerSecrets: async () => [],
  sign: () => "",
};

async function sealForWeb(env: Env): Promise<string> {
  const { publicKey } = (await (await serveEnvKey(at, "deployments")).json()) as {
    publicKey: string;
  };
  const owner = { ...chain, service: "deployments", owner: "web" } as const;
  return sealEnv(env, publicKey, owner);
}

async function sealAndDecrypt(env: Env): Promise<Env> {
  const sealedEnv = await sealForWeb(env);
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

test("a secret file opens only for the deployment for which it was sealed", async () => {
  const sealed = await sealForWeb({ content: btoa("hunter2") });
  const file = { kind: "secret", path: "/run/secrets/password", sealed } as const;
  expect(String(await decryptFile(at, { name: "web" }, file))).toBe("hunter2");
  await expect(decryptFile(at, { name: "other" }, file)).rejects.toEqual(
    new Error(
      "/run/secrets/password: expected `content` that was sealed to this cluster's key, for other",
    ),
  );
});
