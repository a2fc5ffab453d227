/**
 * Phala Cloud pins the KMS's CA key in each CVM's file, and never changes it there. A new root has a new CA key, so the
 * CVMs from before are *retired*: they serve until they are replaced, but get no update, and would not boot again.
 *
 * @see Phala-Network/phala-docs 05397839, phala-cloud/update/update-cvm-configuration.mdx
 */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address, Deployment, Hosting } from "../../deploymentState/deployment.ts";
import { buildSentFile } from "../../deploymentState/files.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import { computeComposeHash } from "../../release/composeHash.ts";
import { findQuorumProblem } from "../checks/endpointQuorum.ts";
import type { DeployOptions } from "../options.ts";
import type { Rollout } from "./rollout.ts";

type PinQuery = {
  readonly deployment: Deployment & { readonly contract: Address };
  readonly previous: Pick<Deployment, "hosting" | "composeHashes"> | null;
  readonly placed: Hosting["members"];
};

/** @returns the recorded pin itself if it stays. @throws Error if the endpoints do not confirm a new key */
export async function chooseKmsPin(
  rpc: Endpoint,
  options: Pick<
    DeployOptions,
    "phala" | "rpc" | "dir" | "record" | "kmsRoot" | "unlocked" | "secrets"
  >,
  { deployment, previous, placed }: PinQuery,
): Promise<Hosting["pin"]> {
  const recorded = previous?.hosting?.pin;
  const hasCvms = Object.values(placed).some(({ cvm }) => cvm !== null);
  // The CVMs of an earlier release keep their file without a key, and further ones inherit it.
  if (options.phala !== true || (hasCvms && recorded === undefined)) return undefined;
  const read = (endpoint: Endpoint) => kmsReader(endpoint, deployment.kms).caKey();
  const kmsCaKey = await read(rpc);
  if (kmsCaKey === recorded?.kmsCaKey) return recorded;

  const { rpc: rpcUrl, dir, secrets, kmsRoot, unlocked } = options;
  const endpoints = { rpcUrl, dir, secrets, deployment, isUnlocked: unlocked !== undefined };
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
  const earlier = hasCvms ? (previous?.composeHashes ?? []) : [];
  return { kmsCaKey, retiredHashes: earlier.filter((hash) => hash !== present) };
}

/** A further CVM inherits the CA key of an existing one. @throws Error if they all have an earlier key */
export async function requirePresentKey(
  { provider, contract }: Pick<Rollout, "provider" | "contract">,
  retiredHashes: readonly string[],
): Promise<void> {
  const cvms = retiredHashes.length === 0 ? [] : await provider.listCvms(contract);
  if (cvms.length === 0 || cvms.some(({ composeHash }) => !retiredHashes.includes(composeHash)))
    return;
  throw new Error(
    `a new CVM would inherit the KMS's earlier CA key, and so would not boot: ${remedy}`,
  );
}

const remedy = "follow docs/operate/rotate-keys.md#on-phala-cloud";

export function describeRetired(members: readonly { readonly name: string }[]): string {
  const names = members.map(({ name }) => name).join(", ");
  return `the file of ${names} pins the KMS's earlier CA key. Such a CVM gets no update, and would not boot again: ${remedy}`;
}
