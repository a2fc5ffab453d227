/** Checks whether the loss of one gateway would stop the cluster. The members' URLs in the contract name their gateways. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { type Address, type Deployment, memberName } from "../deploy/deployment.ts";
import { findCrowdedGateways } from "../provision/readiness.ts";
import { type Diagnosis, doubtful, healthy } from "./diagnosis.ts";

export async function checkGateways(
  rpc: Endpoint,
  contract: Address,
  deployment: Deployment | null,
): Promise<readonly Diagnosis[]> {
  const { members } = await membershipReader(rpc, contract).membership();
  const sites = members.map(({ wallet, endpoint }) => {
    const name = memberName(deployment?.members ?? {}, wallet) ?? wallet;
    const [, gateway] = /^https:\/\/[0-9a-f]{40}-\d+s\.([^:/]+)/.exec(endpoint) ?? [];
    return { name, gateway, machine: deployment?.hosting?.members[name]?.machine };
  });
  return findCrowdedGateways(sites).map(({ found, remedy }) =>
    remedy === null ? healthy("gateway", found) : doubtful("gateway", found, remedy),
  );
}
