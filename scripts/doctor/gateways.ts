/** Checks whether the loss of one gateway would stop the cluster. The members' URLs in the contract name their gateways. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { findGatewayDomain } from "../clusterAccess/gatewayDomain.ts";
import { membershipReader } from "../contracts/membership.ts";
import { findCrowdedGateways } from "../deploy/cvms/readiness.ts";
import { type Address, type Deployment, memberName } from "../deploymentState/deployment.ts";
import { type Diagnosis, doubtful } from "../diagnoses/diagnosis.ts";
import { readTokenNames } from "../lib/memberNames.ts";

export async function checkGateways(
  rpc: Endpoint,
  contract: Address,
  deployment: Deployment | null,
): Promise<readonly Diagnosis[]> {
  const { members } = await membershipReader(rpc, contract).membership();
  const tokenIds = members.map(({ tokenId }) => tokenId);
  const tokenNames = await readTokenNames(rpc, contract, tokenIds).catch(() => null);
  const sites = members.map(({ wallet, endpoint, tokenId }) => {
    const name =
      memberName(deployment?.members ?? {}, wallet) ?? tokenNames?.get(tokenId) ?? wallet;
    const gateway = findGatewayDomain(endpoint);
    return { name, gateway, machine: deployment?.hosting?.members[name]?.machine };
  });
  // Without a remedy, the members also share a machine, which has its own warning.
  return findCrowdedGateways(sites).flatMap(({ found, remedy }) =>
    remedy === null ? [] : doubtful("gateway", found, remedy),
  );
}
