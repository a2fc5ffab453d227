/** Lists a contract's declared and scheduled recoveries. It needs no member, because all of them may be lost. */

import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { readRecoveries } from "../../../node/src/chain/contract/recoveries.ts";
import { readWithQuorum } from "../../../node/src/chain/endpoints/quorumRead.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { createViemActions } from "../../lib/viem.ts";
import { type ClusterOnChain, openContract } from "../contract.ts";
import type { PendingOperations } from "../timelock/pendingTypes.ts";
import type { Declaration, Recoveries, Rollback, ScheduledDeclaration } from "./recoveryTypes.ts";

type Anchor = {
  readonly beginning: string;
  readonly index: number | bigint;
  readonly blockNumber: number | bigint;
};

const declareRecovery = AbiFunction.fromAbi(membershipAbi, "declareRecovery");

/** @throws ChainError if the contract has recoveries, and the endpoints do not agree on them */
export async function listRecoveries(
  endpoints: readonly Endpoint[],
  cluster: ClusterOnChain,
  pending: PendingOperations,
): Promise<Recoveries> {
  const { blockAt } = openContract(endpoints, cluster.contract);

  async function toRollback(declaration: Declaration, anchor: Anchor | null): Promise<Rollback> {
    const { number, checkpoint, revision, backupTimeMs, lostKeys } = declaration;
    const rollback = { number, checkpoint, revision, backupTimeMs, lostKeys, behindAnchor: null };
    const anchorIndex = Number(anchor?.index ?? 0);
    if (anchor === null || anchorIndex === 0) return rollback;
    const block = await blockAt(BigInt(anchor.blockNumber)).catch(() => null);
    const isSameLog = anchor.beginning === checkpoint.beginning;
    const behindAnchor = {
      anchorIndex,
      entries: isSameLog ? Math.max(0, anchorIndex - checkpoint.index) : null,
      durationMs: block === null ? null : Math.max(0, block.timestampMs - backupTimeMs),
    };
    return { ...rollback, behindAnchor };
  }

  const declarations = findDeclarations(pending, cluster);
  const anchor =
    declarations.length === 0
      ? null
      : await Promise.any(endpoints.map((rpc) => readAnchor(rpc, cluster))).catch(() => null);
  const scheduled = declarations.map(async (each) => ({
    ...each,
    ...(await toRollback(each, anchor)),
  }));
  const declared = (await readDeclared(endpoints, cluster)).map(async (recovery) => ({
    ...(await toRollback(recovery, recovery.abandonedAnchor)),
    block: recovery.block,
    timeMs: recovery.timeMs,
  }));
  return {
    declared: await Promise.all(declared),
    scheduled: await Promise.all(scheduled),
    hasAllScheduled:
      pending.owners.length > 0 &&
      pending.owners.every(({ timelock }) => timelock?.coverage !== "partial") &&
      pending.operations.every(({ calls }) => calls !== null),
  };
}

/** Leaves out those that the contract will refuse for their number or expiry. */
function findDeclarations(
  { operations }: PendingOperations,
  { contract, block, recovery }: ClusterOnChain,
): readonly ScheduledDeclaration[] {
  return operations.flatMap(({ id, calls, readyAtMs }) =>
    (calls ?? []).flatMap(({ to, data }) => {
      const found = id !== null && to === contract ? decodeDeclaration(id, data) : null;
      if (found === null || found.number <= (recovery?.number ?? 0)) return [];
      return found.expiryMs < block.timestampMs ? [] : { ...found, readyAtMs };
    }),
  );
}

/** @returns null for another call, or one that the contract cannot decode either */
function decodeDeclaration(operation: string, data: `0x${string}`) {
  if (!data.startsWith(AbiFunction.getSelector(declareRecovery))) return null;
  try {
    const [request] = decodeData(declareRecovery, data);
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

async function readDeclared(
  endpoints: readonly Endpoint[],
  { contract, recovery }: ClusterOnChain,
) {
  if (recovery === undefined) return [];
  return await readWithQuorum(endpoints, endpoints.length, {
    query: async (rpc) => (await readRecoveries(rpc, contract)).slice(0, recovery.number),
    toKey: (recoveries) => JSON.stringify(recoveries),
  });
}

function readAnchor(rpc: Endpoint, { contract }: ClusterOnChain): Promise<Anchor> {
  const membership = { address: contract as Address, abi: membershipAbi };
  return createViemActions(rpc).readContract({ ...membership, functionName: "latestAnchor" });
}
