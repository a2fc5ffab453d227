/** The variables of a claimed job. A member opens them for this worker alone. */
import { bytesToHex } from "@noble/hashes/utils";
import { RefusedError } from "../../../node/client/index.ts";
import { newKeys } from "../../../node/src/services/hpke.ts";
import { envRoute } from "../../../node/src/services/jobs/openEnv.ts";
import { type Env, openEnv } from "../../../node/src/services/sealedEnv.ts";
import type { Market } from "./market.ts";

type Claimed = {
  readonly fence: number;
  readonly job: { readonly id: string; readonly creator: string; readonly env: string | null };
};

/** @throws (by rejecting) Error if the creator sealed them for nobody; RefusedError once the claim is over */
export async function envOf(market: Market, { fence, job }: Claimed): Promise<Env> {
  const { id, creator } = job;
  if (job.env === null) return {};
  const { privateKey, publicKey } = await newKeys();
  const request = { fence, publicKey: bytesToHex(publicKey) };
  const { env } = await market
    .speak<{ readonly env: string }>(envRoute, request, { id })
    .catch((error: unknown) => {
      // This is the job's fault, and no sign that somebody else has the job.
      const isForeign = error instanceof RefusedError && error.code === "env.foreign";
      throw isForeign ? new Error(`its variables: ${error.message}`) : error;
    });
  const { chainId, contract } = market;
  const owner = { chainId, contract, service: "jobs", owner: creator } as const;
  return openEnv(env, bytesToHex(privateKey), owner);
}
