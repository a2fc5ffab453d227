/**
 * Saves RPC calls by what earlier verifications have read. Whatever the owner can change is still read each time.
 *
 * - The contract's constants are read once, and so is the block that a member's proof names.
 * - The admission of the machines that were asked about last time is read in the same call as the members.
 * - Only a majority of the endpoints is asked at first, in turns.
 */
import { randomInt } from "node:crypto";
import type { Admission, Machine } from "../../node/src/runtime/attestation.ts";
import { toMachineKey } from "../../node/src/runtime/contract/admissionCache.ts";
import type { Block } from "../../node/src/runtime/ports.ts";
import type { ClusterOnChain, Contract, ReadOptions } from "../verify/contract.ts";

export type ChainMemory = Pick<ReadOptions, "recallConstants" | "getTurn"> & {
  wrap(contract: Contract): Contract;
};

/** After a read that took this long, all endpoints are asked for a while, so that one that hangs delays nobody. */
const slowRead = { ms: 1_000, askAllForMs: 120_000 } as const;
const blocksMax = 64;

/** Use it for one contract only. */
export function createChainMemory(): ChainMemory {
  const machines = new Map<string, Machine>();
  const blocks = new Map<bigint, Block>();
  let lastCluster: ClusterOnChain | undefined;
  let turn = randomInt(1_000_000);
  let askAllUntilMs = 0;

  function wrap(contract: Contract): Contract {
    /** Those that were read together with the last view. null if that has failed. */
    const admissions = new Map<string, Promise<Admission | null>>();
    return {
      ...contract,
      async read() {
        const startedMs = performance.now();
        turn += 1;
        admissions.clear();
        for (const [key, machine] of machines)
          admissions.set(
            key,
            contract.readAdmission(machine).catch(() => null),
          );
        machines.clear();
        lastCluster = await contract.read();
        const nowMs = performance.now();
        if (nowMs - startedMs >= slowRead.ms) askAllUntilMs = nowMs + slowRead.askAllForMs;
        return lastCluster;
      },
      async readAdmission(machine) {
        const key = toMachineKey(machine);
        machines.set(key, machine);
        return (await admissions.get(key)) ?? (await contract.readAdmission(machine));
      },
      async blockAt(number, expectedHash) {
        const known = blocks.get(number);
        if (known !== undefined && known.hash === expectedHash) return known;
        const block = await contract.blockAt(number);
        if (blocks.size >= blocksMax) blocks.clear();
        if (block !== null) blocks.set(number, block);
        return block;
      },
    };
  }

  return {
    wrap,
    recallConstants: () => lastCluster,
    getTurn: () => (performance.now() < askAllUntilMs ? undefined : turn),
  };
}
