/** Explains why a contract refused, for our contracts and those that they build on. */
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
const otherPhase = AbiError.fromAbi(clusterGovernorAbi, "GovernorUnexpectedProposalState");

/** Uses the contract's own words, if a contract refused. */
export function refusalOf(error: unknown): string {
  const reason = error instanceof Error ? error.message : String(error);
  const data = error instanceof RpcRefusal ? error.revertData : null;
  if (data !== null) return `the contract refused: ${phaseText(data) ?? wordsOf(data)}`;
  if (!/nonce too low/i.test(reason)) return reason;
  return "the account has sent something else meanwhile: run this again, it looks first";
}

const wordsOf = (data: string) => revertText(data, [...knownErrors, ...timelockErrors]);

/** Since the proposal was looked at, somebody else or time has moved it on. null: there was another reason. */
function phaseText(data: string): string | null {
  const phaseBytes = 3 * 32;
  const isIt = data.startsWith(AbiError.getSelector(otherPhase));
  if (!isIt || data.length !== 2 + 2 * (4 + phaseBytes)) return null;
  const [, current, expected] = AbiError.decode(otherPhase, data as `0x${string}`);
  const wanted = phases.filter((_, at) => (BigInt(expected) >> BigInt(at)) & 1n);
  const but = wanted.length === 0 ? "" : `: expected ${wanted.join(" or ")}`;
  return `the proposal is ${phases[current]} now${but}`;
}
