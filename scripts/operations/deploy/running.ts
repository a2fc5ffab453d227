/** The members of a running cluster, and what they run. */
import { z } from "zod";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { recoverKmsRoot } from "../../../node/src/tee/keyProof.ts";
import { parseEvidence } from "../../../node/src/tee/verifyBoot.ts";
import { membershipReader, type RegisteredNode } from "../../contracts/membership.ts";
import { describeError } from "../../lib/failure.ts";
import { createNodeClient } from "../verify/node.ts";
import type { Measurements, RunningMember } from "./allowlists.ts";
import { type Address, type Deployment, memberName } from "./deployment.ts";

const responseTimeoutMs = 5_000;

/**
 * Fetches what each member runs, according to its own quote. The signatures are not checked: this guards against
 * mistakes, and proves nothing. Departing members are omitted.
 */
export async function fetchRunningMembers(
  rpc: Endpoint,
  { contract, members: names, lost }: Deployment & { readonly contract: Address },
): Promise<readonly RunningMember[]> {
  const { members, pending } = await membershipReader(rpc, contract).membership();
  const staying = [...members, ...pending].filter(
    ({ wallet, departing, revoked }) =>
      !departing && !revoked && !lost.some((lostWallet) => lostWallet === wallet),
  );
  return await Promise.all(
    staying.map(async (node) => ({
      name: memberName(names, node.wallet) ?? `token-${node.tokenId}`,
      ...(await fetchAttestation(node)),
    })),
  );
}

export async function fetchAttestation({
  endpoint,
}: Pick<RegisteredNode, "endpoint">): Promise<Omit<RunningMember, "name">> {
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
    return { measurements, kmsRoot: recoverKmsRoot(proof.keyProof, appId ?? "") };
  } catch (error) {
    return { measurements: { unknown: `${endpoint} ${describeError(error)}` } };
  }
}

/** For a new folder: takes the members from the contract, in the order of their slots. */
export async function fetchRegisteredMembers(
  rpc: Endpoint,
  contract: Address,
  members: Deployment["members"],
): Promise<Deployment["members"]> {
  const registered = await membershipReader(rpc, contract).membership();
  const wallets = registered.members.map(({ wallet }) => wallet as Address).values();
  const entries = Object.entries(members).map(([name, knownWallet]) => {
    return [name, knownWallet ?? wallets.next().value ?? null];
  });
  return Object.fromEntries(entries);
}
