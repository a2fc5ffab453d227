/** Explains a cluster that waits for its declared recovery. */
import { readRecoveries } from "../../node/src/chain/contract/recoveries.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { describeAwaitedRecovery, fetchAwaitedRecovery } from "../clusterAccess/awaitedRecovery.ts";
import { type Diagnosis, failure } from "../diagnoses/diagnosis.ts";

type Roster = {
  readonly view: { readonly mandate: number };
  readonly members: readonly { readonly endpoint: string }[];
};

/** The contract knows whether new members have formed a cluster. Only they know whether it is restored. */
export async function checkRecovery(
  rpc: Endpoint,
  contract: string,
  { view: { mandate }, members }: Roster,
  remedy: string,
): Promise<readonly Diagnosis[]> {
  const declared = (await readRecoveries(rpc, contract)).at(-1);
  if (declared === undefined) return [];
  const urls = members.map(({ endpoint }) => endpoint);
  if (mandate > 0 && (await fetchAwaitedRecovery(urls)) === null) return [];
  const progress =
    mandate > 0
      ? "they wait for the file"
      : `${members.length} of ${declared.genesisSize} have registered`;
  return [failure("recovery", `${describeAwaitedRecovery(declared)}; ${progress}`, remedy)];
}
