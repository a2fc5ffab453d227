/**
 * Measures how long a leader failure interrupts clients, and how long the failed member takes to catch up afterwards.
 */
import type { BenchSystem } from "../subject.ts";
import { waitForAcknowledgement, waitUntilVisible, writeNewest } from "./acknowledgement.ts";
import { type BenchChain, type ChainCondition, describeChainCondition } from "./chain.ts";
import { type Fault, faults, kill } from "./faults.ts";

export type Recovery = {
  /** From the fault to the first acknowledgement of a write that was sent after it. */
  readonly unavailableMs: number;
  /** The catch-up time: from healing the fault until a local read at the member shows the newest acknowledged write. */
  readonly wholeMs: number;
};

export type Recoveries = {
  readonly fault: string;
  readonly subject: string;
  readonly recoveries: readonly Recovery[];
};

/**
 * Injects the fault into the leader, heals it as soon as writes are acknowledged without it, and resolves once it has
 * rejoined.
 *
 * The clock starts before the injection. Writes are sent only after it, so writes that the leader acknowledges during
 * the injection do not count.
 *
 * @throws Error on timeout, or if the faulty leader acknowledges a write
 */
export async function measureRecovery(system: BenchSystem, fault: Fault): Promise<Recovery> {
  const leader = await system.leader();
  if (leader < 0) throw new Error(`${system.name} has no leader`);
  const injectedMs = performance.now();
  await fault.inject(system, leader);
  const acknowledgedMs = await waitForAcknowledgement(system, leader);
  const newest = await writeNewest(system, leader);
  const healedMs = performance.now();
  await fault.heal(system, leader);
  await waitUntilVisible(system, { position: leader, newest });
  const visibleMs = performance.now();
  await system.ready(leader);
  return { unavailableMs: acknowledgedMs - injectedMs, wholeMs: visibleMs - healedMs };
}

/** Measures each fault `times` times, alternating between the systems under test. */
export async function measureRecoveries(
  systems: readonly BenchSystem[],
  times: number,
  log: (line: string) => void,
): Promise<readonly Recoveries[]> {
  const measured: Recoveries[] = [];
  for (const fault of faults) {
    const recoveriesBySubject = systems.map((): Recovery[] => []);
    for (let round = 0; round < times; round++) {
      for (const [position, subject] of systems.entries()) {
        const recovery = await measureRecovery(subject, fault);
        recoveriesBySubject[position]?.push(recovery);
        log(`${subject.name}, ${fault.name}: ${describeRecovery(recovery)}`);
      }
    }
    for (const [position, { name }] of systems.entries()) {
      measured.push({
        fault: fault.name,
        subject: name,
        recoveries: recoveriesBySubject[position] ?? [],
      });
    }
  }
  return measured;
}

/** Kills the leader `times` times under each condition of the chain. Systems without a chain are left out. */
export async function measureChainRecoveries(
  systems: readonly BenchSystem[],
  { conditions, times }: { readonly conditions: readonly ChainCondition[]; readonly times: number },
  log: (line: string) => void,
): Promise<readonly Recoveries[]> {
  const measured: Recoveries[] = [];
  for (const system of systems) {
    if (system.chain === undefined) continue;
    for (const condition of conditions) {
      const fault = `${kill.name}, ${describeChainCondition(condition)}`;
      const recoveries: Recovery[] = [];
      for (let round = 0; round < times; round++) {
        const recovery = await measureChainRecovery(system, system.chain, condition);
        recoveries.push(recovery);
        log(`${system.name}, ${fault}: ${describeRecovery(recovery)}`);
      }
      measured.push({ fault, subject: system.name, recoveries });
    }
  }
  return measured;
}

/**
 * The leader is killed at the beginning of a block interval, which is the worst case. The chain is restored before the
 * killed member restarts.
 */
async function measureChainRecovery(
  system: BenchSystem,
  chain: BenchChain,
  condition: ChainCondition,
): Promise<Recovery> {
  const restoreChain = await chain.impair(condition);
  const recovery = await measureRecovery(system, {
    ...kill,
    async heal(_, position) {
      await restoreChain();
      await kill.heal(system, position);
    },
  });
  await chain.waitUntilLeaderIsRecorded();
  return recovery;
}

function describeRecovery({ unavailableMs, wholeMs }: Recovery): string {
  return `${unavailableMs.toFixed(0)} ms, recovered after ${wholeMs.toFixed(0)} ms`;
}
