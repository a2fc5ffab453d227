/** Explains why a call of the governance's contracts or of the job book reverted. */
import * as AbiError from "ox/AbiError";
import { revertText } from "../../../node/src/chain/errors.ts";
import { decodeError } from "../../../node/src/lib/abiDecoding.ts";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../contracts/governance.abi.ts";
import { jobBookAbi } from "../contracts/jobBook.abi.ts";
import { phases } from "./phases.ts";

const knownErrors = [
  ...[...clusterGovernorAbi, ...clusterStakingAbi, ...clusterTokenAbi, ...clusterParamsAbi],
  ...jobBookAbi,
].filter((item) => item.type === "error");
/** Errors that only the staking contracts of 0.1.0 and 0.2.0 have. */
const releasedErrors = [
  AbiError.from("error NobodyStakes()"),
  AbiError.from("error NothingToClaim(address account)"),
];
const unexpectedStateError = AbiError.fromAbi(
  clusterGovernorAbi,
  "GovernorUnexpectedProposalState",
);

export function describeRevert(data: string, otherErrors: readonly AbiError.AbiError[]): string {
  return (
    describePhaseError(data) ??
    revertText(data, [...knownErrors, ...otherErrors, ...releasedErrors])
  );
}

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
