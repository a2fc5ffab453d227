/** Finds the declarations of a recovery that wait in the owner's timelock, which lists its calls only in events. */
import * as Abi from "ox/Abi";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { contractRevision, recoveryRevision } from "../../../../node/src/chain/contract/version.ts";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { createViemActions } from "../../../lib/viem.ts";
import type { Address, Bytes32 } from "../../deploy/deployment.ts";
import { readController } from "../audit/readContractFacts.ts";
import type { ClusterOnChain } from "../contract.ts";
import { type BlockRange, searchBackwards } from "../searchBackwards.ts";
import type { ScheduledDeclaration } from "./recoveryTypes.ts";

export type ScheduledSearch = {
  readonly items: readonly ScheduledDeclaration[];
  readonly isComplete: boolean;
};

const events = Abi.from([
  "event CallScheduled(bytes32 indexed id, uint256 indexed index, address target, uint256 value, bytes data, bytes32 predecessor, uint256 delay)",
  "event CallExecuted(bytes32 indexed id, uint256 indexed index, address target, uint256 value, bytes data)",
  "event MinDelayChange(uint256 oldDuration, uint256 newDuration)",
]);
const timelockAbi = Abi.from(["function getTimestamp(bytes32 id) view returns (uint256)"]);
/** `getTimestamp` returns this for an executed operation, and 0 for a cancelled one. */
const doneTimestamp = 1n;
const declareRecovery = AbiFunction.fromAbi(membershipAbi, "declareRecovery");

/** Leaves out those that the contract will refuse for their number or expiry. @throws ChainError, RpcRefusal */
export async function findScheduled(
  rpc: Endpoint,
  { contract, owner, block, recovery }: ClusterOnChain,
): Promise<ScheduledSearch> {
  const none = { items: [], isComplete: true };
  if ((await contractRevision(rpc, contract)) < recoveryRevision) return none;
  const { kind, address } = await readController(rpc, owner as Address);
  if (kind !== "timelock") return none;
  const { getLogs, readContract } = createViemActions(rpc);

  async function fetchPage(range: BlockRange) {
    const logs = await getLogs({ address, events, ...range, strict: true });
    // An operation can imitate the constructor's event, by setting the delay to 0 and back.
    const executions = new Set(
      logs.flatMap((log) => (log.eventName === "CallExecuted" ? log.transactionHash : [])),
    );
    return {
      items: logs.flatMap((log) =>
        log.eventName === "CallScheduled" && log.args.target.toLowerCase() === contract
          ? (decodeDeclaration(log.args.id, log.args.data) ?? [])
          : [],
      ),
      hasCreation: logs.some(
        (log) =>
          log.eventName === "MinDelayChange" &&
          log.args.oldDuration === 0n &&
          !executions.has(log.transactionHash),
      ),
    };
  }

  const search = await searchBackwards(fetchPage, block.number);
  const items: ScheduledDeclaration[] = [];
  for (const found of search.items) {
    if (found.number <= (recovery?.number ?? 0) || found.expiryMs < block.timestampMs) continue;
    const readyAt = await readContract({
      address,
      abi: timelockAbi,
      functionName: "getTimestamp",
      args: [found.operation],
    });
    if (readyAt > doneTimestamp) items.push({ ...found, readyAtMs: Number(readyAt) * 1_000 });
  }
  return { items, isComplete: search.isComplete };
}

/** @returns null for another call, or one that the contract cannot decode either */
function decodeDeclaration(operation: Bytes32, data: `0x${string}`) {
  if (!data.startsWith(AbiFunction.getSelector(declareRecovery))) return null;
  try {
    const [request] = AbiFunction.decodeData(declareRecovery, data);
    return {
      operation,
      number: Number(request.number),
      checkpoint: { ...request.checkpoint, index: Number(request.checkpoint.index) },
      revision: Number(request.revision),
      backupTimeMs: Number(request.backupTimeMs),
      lostKeys: Number(request.lostKeys),
      expiryMs: Number(request.expiry) * 1_000,
    };
  } catch {
    return null;
  }
}
