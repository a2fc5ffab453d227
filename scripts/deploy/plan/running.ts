/** The members of a running cluster, and what they run. */
import { z } from "zod";
import { readAppEpochs } from "../../../node/src/chain/contract/appEpochs.ts";
import { readKmsRoots } from "../../../node/src/chain/contract/kmsRoots.ts";
import { createViewCalls } from "../../../node/src/chain/contract/viewCalls.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type AllowedIssuers, recoverKeyIssuer } from "../../../node/src/tee/keyProof.ts";
import { parseEvidence } from "../../../node/src/tee/verifyBoot.ts";
import { membershipReader, type RegisteredNode } from "../../contracts/membership.ts";
import { type Address, type Deployment, memberName } from "../../deploymentState/deployment.ts";
import { describeError } from "../../lib/failure.ts";
import { createNodeClient } from "../../verify/node.ts";
import { fetchMemberState } from "../cvms/memberState.ts";
import { addTokenNames } from "../cvms/otherMembers.ts";
import type { Measurements, RunningMember } from "./allowlists.ts";

const responseTimeoutMs = 5_000;

/**
 * Fetches what each member runs, according to its own quote. The signatures are not checked: this guards against
 * mistakes, and proves nothing. Departing members are omitted.
 */
export async function fetchRunningMembers(
  rpc: Endpoint,
  { contract, members: names, lost }: Deployment & { readonly contract: Address },
  { onlyForeign = false } = {},
): Promise<readonly RunningMember[]> {
  const { members, pending } = await membershipReader(rpc, contract).membership();
  const staying = [...members, ...pending].filter(
    ({ wallet, departing, revoked }) =>
      !departing && !revoked && !lost.some((lostWallet) => lostWallet === wallet),
  );
  const foreign = staying.filter(({ wallet }) => memberName(names, wallet) === null);
  if (onlyForeign && foreign.length === 0) return [];
  const issuers = await readAllowedIssuers(rpc, contract);
  const tokenNames = await addTokenNames(rpc, contract, foreign);
  return await Promise.all(
    (onlyForeign ? foreign : staying).map(async (node) => ({
      name: memberName(names, node.wallet) ?? tokenNames.forToken(node.tokenId),
      ...(await fetchAttestation(node, issuers)),
      ...(foreign.length > 0 && {
        isForeign: foreign.includes(node),
        isHealthy: (await fetchMemberState(node.endpoint)).problem === null,
      }),
    })),
  );
}

/** The roots are empty if the contract is too old to list them. */
export async function readAllowedIssuers(rpc: Endpoint, contract: string): Promise<AllowedIssuers> {
  const calls = createViewCalls(rpc, contract);
  const roots = (await readKmsRoots(calls, "latest"))?.roots ?? [];
  return { roots, appEpochs: await readAppEpochs(calls, "latest") };
}

export async function fetchAttestation(
  { endpoint }: Pick<RegisteredNode, "endpoint">,
  issuers: AllowedIssuers,
): Promise<Omit<RunningMember, "name"> & { readonly quote?: string; readonly appEpoch?: number }> {
  const response = await createNodeClient(endpoint, responseTimeoutMs).fetchJson(
    z.unknown(),
    "/attestation",
  );
  if (response.kind === "none")
    return { measurements: { unknown: `${endpoint} ${response.reason}` } };
  try {
    const { pck, log, proof } = parseEvidence(response.value);
    const { composeHash, osImageHash, appId } = log.facts;
    const measurements = {
      composeHash: `0x${composeHash ?? ""}`,
      deviceId: `0x${pck.deviceId}`,
      osImageHash: osImageHash === null ? null : `0x${osImageHash}`,
    } satisfies Measurements;
    return {
      measurements,
      quote: proof.quote,
      ...recoverKeyIssuer(proof.keyProof, appId ?? "", issuers),
    };
  } catch (error) {
    return { measurements: { unknown: `${endpoint} ${describeError(error)}` } };
  }
}

/** For a new folder: takes the members from the contract, in the order of their slots, but not those of other holders. */
export async function fetchRegisteredMembers(
  rpc: Endpoint,
  contract: Address,
  members: Deployment["members"],
  signer: Address | null,
): Promise<Deployment["members"]> {
  const reader = membershipReader(rpc, contract);
  const registered = (await reader.membership()).members;
  const tokens = await Promise.all(registered.map(({ tokenId }) => reader.token(tokenId)));
  // A node that holds its own token says nothing about who runs it.
  const lenders = tokens
    .filter(({ holder, wallet }) => holder !== wallet)
    .map(({ holder }) => holder);
  // The chain does not say who runs a member. If one account holds all lent tokens, that is the operator, even under a
  // timelock. With several holders, only the tokens of the contract's owner and of the signer count as this folder's.
  const hasSeveralHolders = new Set(lenders).size > 1;
  const own = hasSeveralHolders ? [await reader.owner(), signer] : lenders;
  const wallets = tokens
    .filter(({ holder, wallet }) => holder === wallet || own.includes(holder))
    .map(({ wallet }) => wallet as Address)
    .values();
  const entries = Object.entries(members).map(([name, knownWallet]) => {
    return [name, knownWallet ?? wallets.next().value ?? null];
  });
  return Object.fromEntries(entries);
}
