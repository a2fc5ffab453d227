/** Checks whether the members have restored the backup of the contract's newest recovery. Until then they serve nobody. */
import { check } from "../../../node/src/tee/check.ts";
import type { ClusterOnChain } from "../contract.ts";
import { type Finding, toFinding } from "../finding.ts";
import type { StatusResponse } from "../node.ts";

type Examined = {
  readonly cluster: ClusterOnChain;
  readonly members: readonly { readonly findings: readonly Finding[] }[];
};

const name = "recovery";

/** @returns nothing if neither the contract nor the member knows of a recovery */
export function checkRecovery(
  { recovery: reported }: StatusResponse,
  { recovery: declared }: ClusterOnChain,
): readonly Finding[] {
  if (declared === undefined && reported === undefined) return [];
  const expected = describe(declared && { number: declared.number, isComplete: true });
  return [toFinding("roster", check(name, expected, describe(reported)))];
}

function describe(recovery: StatusResponse["recovery"]): string {
  if (recovery === undefined) return "none";
  return `number ${recovery.number}, ${recovery.isComplete ? "restored" : "not restored"}`;
}

/** @returns what the newest recovery waits for; null if there is none, or nothing shows that it is unfinished */
export function describeUnfinishedRecovery({ cluster, members }: Examined): string | null {
  const { recovery, view } = cluster;
  // Only a restored cluster signs checkpoints.
  if (recovery === undefined || view.anchor !== null) return null;
  const declared = `recovery ${recovery.number} is declared`;
  if (view.mandate === 0)
    return `${declared}, and ${cluster.members.length} of its ${view.genesisSize} new members have registered`;
  const results = members.flatMap(({ findings }) => findings.filter((each) => each.check === name));
  const isWaiting = results.length > 0 && results.every(({ result }) => result === "failed");
  return isWaiting ? `${declared}, and its backup is not restored yet` : null;
}
