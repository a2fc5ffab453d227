/** Reads who owns an app's own dstack contract. Under a grant by app id, that owner decides which code signs in. */
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { createViemActions, nullIfLacking } from "../../lib/viem.ts";
import type { Controller, Unknown } from "../audit/facts.ts";
import { readController } from "../audit/readContractFacts.ts";

/** Does not throw, because one app's contract must not stop the verification of the cluster. */
export async function readAppOwner(
  endpoints: readonly Endpoint[],
  appId: string,
): Promise<Controller | Unknown> {
  const [first, ...others] = await Promise.all(
    endpoints.map((rpc) => readFromEndpoint(rpc, `0x${appId}`)),
  ).catch(() => []);
  if (first === undefined) return { unknown: "an endpoint could not read it" };
  const isAgreed = others.every((other) => JSON.stringify(other) === JSON.stringify(first));
  return isAgreed ? first : { unknown: "the endpoints disagree" };
}

async function readFromEndpoint(rpc: Endpoint, address: Address): Promise<Controller | Unknown> {
  const call = { address, abi: membershipAbi, functionName: "owner" } as const;
  const owner = await createViemActions(rpc).readContract(call).catch(nullIfLacking);
  if (owner === null) return { unknown: "no contract at the app id names an owner" };
  return await readController(rpc, owner.toLowerCase() as Address);
}
