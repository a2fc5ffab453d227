/**
 * Phala Cloud pins the KMS's CA key in each CVM's file, and never changes it there. A new root has a new CA key, so the
 * CVMs from before are *retired*: they serve until they are replaced, but get no update, and would not boot again.
 *
 * @see Phala-Network/phala-docs 05397839, phala-cloud/update/update-cvm-configuration.mdx
 */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address, Deployment, Hosting } from "../deploy/deployment.ts";
import { findQuorumProblem } from "../deploy/endpointQuorum.ts";
import { buildSentFile } from "../deploy/files.ts";
import { kmsReader } from "../deploy/kms.ts";
import type { DeployOptions } from "../deploy/options.ts";
import { computeComposeHash } from "../release/composeHash.ts";

type PinQuery = {
  readonly deployment: Deployment & { readonly contract: Address };
  readonly previous: Pick<Deployment, "hosting" | "composeHashes"> | null;
  readonly placed: Hosting["members"];
  readonly placements: readonly unknown[];
};

/** @returns the recorded pin itself if it stays. @throws Error if the endpoints do not confirm a new key */
export async function chooseKmsPin(
  rpc: Endpoint,
  options: Pick<DeployOptions, "phala" | "rpc" | "dir" | "record" | "kmsRoot" | "unlocked">,
  { deployment, previous, placed, placements }: PinQuery,
): Promise<Hosting["pin"]> {
  const recorded = previous?.hosting?.pin;
  // The folder of an earlier release keeps its file until it needs a new CVM.
  const keepsFile = previous !== null && recorded === undefined && placements.length === 0;
  if (options.phala !== true || keepsFile) return undefined;
  const read = (endpoint: Endpoint) => kmsReader(endpoint, deployment.kms).caKey();
  const kmsCaKey = await read(rpc);
  if (kmsCaKey === recorded?.kmsCaKey) return recorded;

  const { rpc: rpcUrl, dir, kmsRoot, unlocked } = options;
  const endpoints = { rpcUrl, dir, deployment, isUnlocked: unlocked !== undefined };
  // With --kms-root there may be no second endpoint. The named root still decides who gets secrets and who is admitted.
  const problem = kmsRoot === undefined ? await findQuorumProblem(endpoints, kmsCaKey, read) : null;
  if (problem !== null) {
    throw new Error(
      `--rpc reports the KMS's CA key ${kmsCaKey}, ${problem}: expected endpoints that agree`,
    );
  }
  // The key may have been the present one before, if an endpoint lagged in between.
  const file = await buildSentFile(options.record, deployment, { kmsCaKey, retiredHashes: [] });
  const present = `0x${computeComposeHash(Buffer.from(file))}`;
  const hasCvms = Object.values(placed).some(({ cvm }) => cvm !== null);
  const earlier = hasCvms ? (previous?.composeHashes ?? []) : [];
  return { kmsCaKey, retiredHashes: earlier.filter((hash) => hash !== present) };
}

export function describeRetired(members: readonly { readonly name: string }[]): string {
  const names = members.map(({ name }) => name).join(", ");
  return (
    `the file of ${names} lacks the KMS's present CA key, which Phala Cloud cannot change. Such a CVM gets no update, ` +
    "and may not boot again: replace one at a time, with --remove NAME and the present number of --members"
  );
}
