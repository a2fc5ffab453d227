/** Checks the owner's timelock: its pending operations, as `verify` lists them, and whether a guardian can act at once. */
import { contractRevision } from "../../node/src/chain/contract/version.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../deploymentState/deployment.ts";
import { readGuardian } from "../deploymentState/membership.ts";
import { type Diagnosis, doubtful, healthy } from "../diagnoses/diagnosis.ts";
import { hasTimelock, listNotices } from "../verify/timelock/describePending.ts";
import { listPending, toUnreadOperations } from "../verify/timelock/listPending.ts";
import type { PendingOperations } from "../verify/timelock/pendingTypes.ts";
import { type ClusterAccess, checkArmedRecovery, isFullyKnown } from "./armedRecovery.ts";

const check = "timelock";

/** @param endpoints the later ones are asked only for operations that the first cannot show */
export async function checkTimelock(
  endpoints: readonly [Endpoint, ...Endpoint[]],
  address: string,
  cluster: ClusterAccess,
): Promise<readonly Diagnosis[]> {
  const [rpc] = endpoints;
  const contract = address.toLowerCase() as Address;
  const pending = await searchInTurn(endpoints, contract);
  if (pending.isComplete && !hasTimelock(pending)) return [];
  const notices = listNotices(pending).map(({ found, remedy }) => doubtful(check, found, remedy));
  // A timelock that is only the pending owner, as in a local cluster, delays no permit.
  const isOwnerDelayed = pending.owners.some(
    ({ role, timelock }) => role === "owner" && timelock !== null,
  );
  return [
    ...(notices.length > 0 ? notices : [healthy(check, "no operation is pending")]),
    ...(await checkArmedRecovery(rpc, contract, pending, cluster)),
    ...(isOwnerDelayed ? [await checkGuardian(rpc, contract)] : []),
  ];
}

/** One endpoint may serve only the proofs that list the operations, and another only the events that have their calls. */
async function searchInTurn(
  endpoints: readonly Endpoint[],
  contract: Address,
): Promise<PendingOperations> {
  let known: PendingOperations = { owners: [], operations: [], isComplete: false };
  for (const rpc of endpoints) {
    const found = await listPending([rpc], { contract }).catch(toUnreadOperations);
    if (found.owners.length === 0 && known.owners.length > 0) continue;
    const operations = new Map(known.operations.map((one) => [one.timelock + one.slotHash, one]));
    for (const one of found.operations) {
      const key = one.timelock + one.slotHash;
      if (operations.get(key)?.calls == null) operations.set(key, one);
    }
    known = { ...(known.isComplete ? known : found), operations: [...operations.values()] };
    if (isFullyKnown(known)) break;
  }
  return known;
}

async function checkGuardian(rpc: Endpoint, contract: Address): Promise<Diagnosis> {
  const guardian = await readGuardian(rpc, contract);
  if (guardian !== null)
    return healthy("guardian", `${guardian} can permit a cold start without the delay`);
  const remedy =
    (await contractRevision(rpc, contract)) < 2
      ? "this contract cannot have one: deploy a new one, and copy the data with `dstack-cluster move`"
      : `run \`npx dstack-cluster guardian "$GUARDIAN" --contract ${contract} --account NAME\`, with an account in GUARDIAN that can act within minutes`;
  const found =
    "there is none, so a cluster that needs a permit for a cold start stays down for the timelock's whole delay";
  return doubtful("guardian", found, remedy);
}
