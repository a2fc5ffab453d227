/** Lists a contract's declared and scheduled recoveries. It needs no member, because all of them may be lost. */
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { readRecoveries } from "../../../../node/src/chain/contract/recoveries.ts";
import { readWithQuorum } from "../../../../node/src/chain/endpoints/quorumRead.ts";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { createViemActions } from "../../../lib/viem.ts";
import type { Address } from "../../deploy/deployment.ts";
import { type ClusterOnChain, openContract } from "../contract.ts";
import { findScheduled } from "./findScheduled.ts";
import type { Declaration, Recoveries, Rollback } from "./recoveryTypes.ts";

type Anchor = {
  readonly beginning: string;
  readonly index: number | bigint;
  readonly blockNumber: number | bigint;
};

/** @throws ChainError if the contract has recoveries, and the endpoints do not agree on them */
export async function listRecoveries(
  endpoints: readonly Endpoint[],
  cluster: ClusterOnChain,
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

  async function searchAt(rpc: Endpoint) {
    const { items, isComplete } = await findScheduled(rpc, cluster);
    const anchor = items.length === 0 ? null : await readAnchor(rpc, cluster);
    const rollbacks = items.map(async (item) => ({ ...item, ...(await toRollback(item, anchor)) }));
    return { items: await Promise.all(rollbacks), isComplete };
  }

  const searches = await Promise.all(endpoints.map((rpc) => searchAt(rpc).catch(() => null)));
  // One endpoint is enough to report a declaration, so none can hide it.
  const found = searches.flatMap((search) => search?.items ?? []);
  const distinct = new Map(
    found.map((item) => [JSON.stringify({ ...item, behindAnchor: null }), item]),
  );
  const declared = (await readDeclared(endpoints, cluster)).map(async (recovery) => ({
    ...(await toRollback(recovery, recovery.abandonedAnchor)),
    block: recovery.block,
    timeMs: recovery.timeMs,
  }));
  return {
    declared: await Promise.all(declared),
    scheduled: [...distinct.values()],
    hasAllScheduled: searches.some((search) => search?.isComplete),
  };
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
