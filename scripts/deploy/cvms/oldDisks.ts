/**
 * After a rotation of the KMS's root or of the app's key, a newer guest does not open its old disk. Such a member is
 * *retired*, as in kmsPin.ts: it serves until it is replaced, and no run restarts it.
 *
 * @see Dstack-TEE/dstack v0.6.9, docs/app-key-epochs.md
 */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { onlyEpochZero } from "../../../node/src/tee/keyProof.ts";
import type { Address, Deployment } from "../../deploymentState/deployment.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import { opensOlderDisks } from "../../release/osImages.ts";
import { fetchAttestation, readAllowedIssuers } from "../plan/running.ts";
import type { Member } from "./rollout.ts";

/**
 * A silent member is not listed, because its restart costs the cluster nothing.
 *
 * @returns the ids of the CVMs that might not boot again, with their present OS image or with one of `osImages`
 */
export async function findOldDisks(
  rpc: Endpoint,
  { contract, kms, osImages }: Pick<Deployment, "kms" | "osImages"> & { contract: Address },
  members: readonly Member[],
): Promise<readonly string[]> {
  if (members.length === 0) return [];
  const issuers = await readAllowedIssuers(rpc, contract);
  const root = await kmsReader(rpc, kms).root();
  const { oldest, current } = issuers.appEpochs ?? onlyEpochZero;
  if (oldest === current && issuers.roots.join() === root) return [];
  const checks = members.map(async ({ cvm, url }) => {
    if (url === null) return [];
    const { measurements, kmsRoot, appEpoch } = await fetchAttestation({ endpoint: url }, issuers);
    if ("unknown" in measurements || (kmsRoot === root && appEpoch === current)) return [];
    return [measurements.osImageHash, ...osImages].every(opensOlderDisks) ? [] : [cvm.id];
  });
  return (await Promise.all(checks)).flat();
}

export function describeOldDisks(members: readonly Pick<Member, "name">[]): string {
  const names = members.map(({ name }) => name).join(", ");
  return `the disk of ${names} has keys from before a rotation, which dstack 0.6.7 and later do not open. Such a CVM gets no update, and must not restart: replace it, as in docs/operate/rotate-keys.md`;
}
