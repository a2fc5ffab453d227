/** Explains why a transaction reverted, for our contracts and the contracts that they build on. */

import * as AbiError from "ox/AbiError";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../../../node/src/chain/abi/governance.abi.ts";
import { jobBookAbi } from "../../../node/src/chain/abi/jobBook.abi.ts";
import { RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { revertText } from "../../../node/src/chain/errors.ts";
import { decodeError } from "../../../node/src/lib/abiDecoding.ts";
import { classifyRejection } from "../../lib/sendOnce.ts";
import { phases } from "../governance/phases.ts";

const knownErrors = [
  ...[...clusterGovernorAbi, ...clusterStakingAbi, ...clusterTokenAbi, ...clusterParamsAbi],
  ...jobBookAbi,
].filter((item) => item.type === "error");
/** Errors of OpenZeppelin's timelock, which the ABIs of our contracts lack. */
const timelockErrors = [
  AbiError.from("error TimelockInsufficientDelay(uint256 delay, uint256 minDelay)"),
  AbiError.from("error TimelockUnexpectedOperationState(bytes32 operation, bytes32 expected)"),
  AbiError.from("error TimelockUnexecutedPredecessor(bytes32 predecessor)"),
  AbiError.from("error TimelockUnauthorizedCaller(address caller)"),
  AbiError.from("error AccessControlUnauthorizedAccount(address account, bytes32 neededRole)"),
];
/** Errors that only the staking contracts of 0.1.0 and 0.2.0 have. */
const releasedErrors = [
  AbiError.from("error NobodyStakes()"),
  AbiError.from("error NothingToClaim(address account)"),
];
const unexpectedStateError = AbiError.fromAbi(
  clusterGovernorAbi,
  "GovernorUnexpectedProposalState",
);

/** Uses the contract's own error if the transaction reverted. */
export function describeTransactionError(error: unknown): string {
  const reason = error instanceof Error ? error.message : String(error);
  const data = error instanceof RpcRefusal ? error.revertData : null;
  if (data !== null)
    return `the contract refused: ${describePhaseError(data) ?? decodeRevert(data)}`;
  const rejection = classifyRejection(error);
  if (rejection === "noncePending")
    return "a pending transaction of the account has the same nonce, and was not outbid: run this again once it is mined";
  if (rejection !== "nonceUsed") return reason;
  return "the account has sent another transaction in the meantime: run this command again, it skips what is already done";
}

const decodeRevert = (data: string) =>
  revertText(data, [...knownErrors, ...timelockErrors, ...releasedErrors]);

/** Describes a proposal that changed phase after it was read. Returns null if the revert had another reason. */
function describePhaseError(data: string): string | null {
  const phaseBytes = 3 * 32;
  const matches = data.startsWith(AbiError.getSelector(unexpectedStateError));
  if (!matches || data.length !== 2 + 2 * (4 + phaseBytes)) return null;
  const [, current, expected] = decodeError(unexpectedStateError, data as `0x${string}`);
  const expectedPhases = phases.filter((_, index) => (BigInt(expected) >> BigInt(index)) & 1n);
  const suffix = expectedPhases.length === 0 ? "" : `: expected ${expectedPhases.join(" or ")}`;
  return `the proposal is ${phases[current]} now${suffix}`;
}
