/** Seals variables, so that members can pass them on and only their recipients can read them. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { recoverTextSigner } from "../../../node/src/chain/signed/signatures.ts";
import { memberWord } from "../../../node/src/framework/memberWord.ts";
import {
  type Env,
  envKeyStatementText,
  type Owner,
  sealEnv,
} from "../../../node/src/services/sealedEnv.ts";
import { readRoster } from "../../verify/receipts/roster.ts";

/** The response of `GET /api/v1/jobs/env-key`. */
export type SealingKey = { readonly publicKey: string; readonly signature: string };

/** Rejects with an Error if no member of the contract has signed the key. */
export async function verifyKeyAndSeal(
  { publicKey, signature }: SealingKey,
  rpc: Endpoint,
  env: Env,
  owner: Owner,
): Promise<string> {
  const { service, contract } = owner;
  const signer = recoverTextSigner(
    memberWord(service, envKeyStatementText(owner, publicKey)),
    signature,
  );
  const { members } = await readRoster(rpc, contract);
  if (!members.some(({ wallet, revoked }) => wallet === signer && !revoked)) {
    throw new Error(
      `the key to seal variables to: expected the signature of a member of ${contract}, got ${signer}'s`,
    );
  }
  return sealEnv(env, publicKey, owner);
}
