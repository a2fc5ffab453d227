import { expect, test } from "vitest";
import { recoverTextSigner } from "../../../node/src/chain/signed/signatures.ts";
import { memberWord } from "../../../node/src/framework/memberWord.ts";
import { deployments } from "../../../node/src/optional/deployments/index.ts";
import { jobs } from "../../../node/src/optional/jobs/index.ts";
import {
  deriveEnvKey,
  envKeyStatementText,
  type Owner,
  openEnv,
  sealEnv,
  serveEnvKey,
} from "../../../node/src/services/sealedEnv.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

const { cluster, at } = inMemory([deployments, jobs]);
const [member = ""] = cluster.members;
const noChain = () => expect.unreachable("no chain");
const context = at(deployments, member, noChain);
const { chainId, contract } = cluster;
const shop: Owner = { chainId, contract, service: "deployments", owner: "shop" };

test("variables sealed for a deployment can be decrypted only under that deployment's name, and not for a job", async () => {
  const responseBody = await (await serveEnvKey(context, "deployments")).json();
  const { publicKey, signature } = responseBody as { publicKey: string; signature: string };
  const statement = memberWord("deployments", envKeyStatementText(shop, publicKey));
  expect(recoverTextSigner(statement, signature)).toBe(member);

  const sealed = await sealEnv({ TOKEN: "hidden" }, publicKey, shop);
  const key = await deriveEnvKey(context);
  expect(await openEnv(sealed, key, shop)).toEqual({ TOKEN: "hidden" });
  await expect(openEnv(sealed, key, { ...shop, owner: "copy" })).rejects.toThrow();
  await expect(openEnv(sealed, key, { ...shop, service: "jobs" })).rejects.toThrow();
  const jobsKey = await deriveEnvKey(at(jobs, member, noChain));
  await expect(openEnv(sealed, jobsKey, shop)).rejects.toThrow();
});

test("variables that release 0.2.0 sealed can still be decrypted, and the public key is unchanged", async () => {
  const privateKey = "ff".repeat(32);
  const sealed = [
    "477117b37431c5f9bd10bcfd28fc878c9b43a4bf9c0369209debad52661b4648f8e205296a726b947bf43093",
    "977f34d6e4b1b97d5fa6dc21f2996f0bef6d76c945393d3ea98d1c77aac20da06d368989db7be963050976cc",
    "e44febd553fa61bba2822774abdcac54bfcaf03f2778e26f3a44b92c787dd2155e924d355fae6964320bcea7",
    "f6d7ba2d65539810427a7eb99069b883914198146ae4a090ca608b86201c73adda1916dd2ca5ffb441f014a9",
    "7e0977351048c0b788d99157ea83f907bf364eddc4596c197b55251ea8d5c2e0e87d0471d54131c042a49ef6",
    "4696d73ac14531f0f23a652d611e0b147c72dfec4b5efdad79827b3fe1dc51ad8a240c0bb3d860da35137401",
    "56da35d7c6e7f25d57139451ccf524c6611e7e6e4b5f77f17e5d4887bdf3d8d85182e83cc02178eb",
  ].join("");
  const owner = { ...shop, chainId: 31_337, contract: `0x${"c0".repeat(20)}` };
  expect(await openEnv(sealed, privateKey, owner)).toEqual({ TOKEN: "secret" });
  const response = await serveEnvKey({ ...context, secret: async () => privateKey }, "deployments");
  expect(await response.json()).toMatchObject({
    publicKey: "847c0d2c375234f365e660955187a3735a0f7613d1609d3a6a4d8c53aeaa5a22",
  });
});
