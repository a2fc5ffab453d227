/** Finds out whether the contract can declare a recovery. Only warnings about backups depend on it. */
import { setTimeout as sleep } from "node:timers/promises";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../chain/abi/membership.abi.ts";
import { recoveryRevision } from "../chain/contract/version.ts";
import type { Backups } from "../runtime/backup/backups.ts";
import type { NodeState } from "../runtime/nodeState.ts";

const revisionCall = AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, "REVISION"));
/** A backup must not wait for a chain that is down. */
const waitMsMax = 2_000;
/** Strangers can ask too, and must not use up the RPC quota. */
const retryMs = 10_000;

export function createRecoverySupport(nodeState: Pick<NodeState, "chain">): Backups["canRecover"] {
  let reading: Promise<boolean | null> | null = null;
  return async () => {
    const { chain } = nodeState;
    if (chain === null) return null;
    reading ??= chain.callContract(chain.contract, revisionCall).then(
      (revision) => Number(revision) >= recoveryRevision,
      () => {
        setTimeout(() => {
          reading = null;
        }, retryMs).unref();
        return null;
      },
    );
    return await Promise.race([reading, sleep(waitMsMax, null, { ref: false })]);
  };
}
