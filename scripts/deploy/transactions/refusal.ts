/** Explains why a transaction reverted, for our contracts and the contracts that they build on. */

import * as AbiError from "ox/AbiError";
import { RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { revertText } from "../../../node/src/chain/errors.ts";
import { classifyRejection } from "../../lib/sendOnce.ts";
import { optional } from "../../optionalSystems.ts";

/** Errors of OpenZeppelin's timelock, which the ABIs of our contracts lack. */
const timelockErrors = [
  AbiError.from("error TimelockInsufficientDelay(uint256 delay, uint256 minDelay)"),
  AbiError.from("error TimelockUnexpectedOperationState(bytes32 operation, bytes32 expected)"),
  AbiError.from("error TimelockUnexecutedPredecessor(bytes32 predecessor)"),
  AbiError.from("error TimelockUnauthorizedCaller(address caller)"),
  AbiError.from("error AccessControlUnauthorizedAccount(address account, bytes32 neededRole)"),
];

/** Uses the contract's own error if the transaction reverted. */
export function describeTransactionError(error: unknown): string {
  const reason = error instanceof Error ? error.message : String(error);
  const data = error instanceof RpcRefusal ? error.revertData : null;
  if (data !== null)
    return `the contract refused: ${(optional.describeRevert ?? revertText)(data, timelockErrors)}`;
  const rejection = classifyRejection(error);
  if (rejection === "noncePending")
    return "a pending transaction of the account has the same nonce, and was not outbid: run this again once it is mined";
  if (rejection !== "nonceUsed") return reason;
  return "the account has sent another transaction in the meantime: run this command again, it skips what is already done";
}
