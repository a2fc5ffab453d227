/**
 * Decides whether `deploy --recover` begins a recovery, goes on with one, or has nothing to do. The same command line
 * never rolls the cluster back twice, in any copy of the folder. This file does no I/O.
 */

import type { Deployment } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";

/** "planned" means that the folder has the new members already, and the contract lacks the declaration. */
export type RecoveryStage = "new" | "planned" | "declared" | "finished";

type StageQuery = {
  readonly recorded: Deployment["recovery"];
  /** The ticket hashes of the contract's recoveries, oldest first. Each identifies a backup. */
  readonly declared: readonly string[];
  readonly ticketHash: string;
  /** From `--recovery-number`. */
  readonly number?: number | undefined;
};

/** @throws UsageError if only `--recovery-number` can show what the operator means */
export function findRecoveryStage({
  recorded,
  declared,
  ticketHash,
  number,
}: StageQuery): RecoveryStage {
  const [count, next] = [declared.length, declared.length + 1];
  const { number: known = 0, unfinished } = recorded ?? {};
  if (known > (unfinished === undefined ? count : next)) {
    throw new Error(
      `the folder records recovery ${known}, but --rpc shows only ${count}: expected an endpoint that is up to date`,
    );
  }
  const undeclared = known === next ? "planned" : "new";
  if (number === next) return undeclared;
  if (known === count && declared.at(-1) === ticketHash && (number ?? count) === count)
    return unfinished === undefined ? "finished" : "declared";

  const remedy = `To roll the cluster back to this backup now, pass --recovery-number ${next}`;
  if (number !== undefined)
    throw new UsageError(`recovery ${number} is not the contract's next one. ${remedy}`);
  const isRecordedFile = unfinished?.ticketHash === ticketHash;
  if (isRecordedFile && known === next) return "planned";
  if (isRecordedFile)
    throw new UsageError(`recovery ${count} was declared in the meantime. ${remedy}`);
  const earlier = declared.lastIndexOf(ticketHash) + 1;
  if (earlier === 0) return undeclared;
  const stale = known < count ? ", and this folder is an older copy: expected the newest one" : "";
  throw new UsageError(
    `recovery ${earlier} was already declared with this backup${stale}. ${remedy}`,
  );
}
