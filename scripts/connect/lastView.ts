/**
 * Remembers what `connect` has read from the chain, so that it can verify a restarted member while too few RPC
 * endpoints respond or agree. Nodes do the same (tee/freshness.ts).
 *
 * Safety assumes: a revocation may take the grace period to reach a client whose host blocks the chain.
 */
import { setTimeout as pause } from "node:timers/promises";
import { ChainError } from "../../node/src/chain/errors.ts";
import type { Admission } from "../../node/src/runtime/attestation.ts";
import { describeError } from "../lib/failure.ts";
import type { ClusterOnChain, Contract } from "../verify/contract.ts";
import { startAge } from "./lastVerdicts.ts";

/** A slower read goes on in the background, and serves the next verification. In a rolling restart, clients wait meanwhile. */
const chainWaitMs = 3_000;

export type LastView = {
  /** @returns the same contract, with the last results in place of those that the chain does not supply */
  wrap(contract: Contract): Contract;
  /** For how long the last view may still be used; negative afterwards, and infinite before the first read. */
  measureLeftMs(): number;
  /** The age of the oldest result that has stood in for the chain since the last `read` began. */
  getUsedAgeMs(): number;
};

type Remembered<Value> = { readonly value: Value; readonly ageMs: () => number };

/** @param report called with a message when the chain is lost, and when it is back */
export function createLastView(
  report: (message: string) => void,
  getGraceMs: () => number,
): LastView {
  const views = new Map<string, Remembered<ClusterOnChain>>();
  const admissions = new Map<string, Remembered<Admission>>();
  let isChainLost = false;
  let usedAgeMs = 0;
  let viewAgeMs = () => Number.NEGATIVE_INFINITY;

  function wrap(contract: Contract): Contract {
    async function read(): Promise<ClusterOnChain> {
      usedAgeMs = 0;
      const last = recall(views, contract.address, getGraceMs());
      const reading = contract.read().then((cluster) => {
        viewAgeMs = startAge();
        return remember(views, contract.address, cluster);
      });
      const result = last === undefined ? await reading : await waitForChain(reading);
      if (typeof result !== "string") {
        if (isChainLost) report("The chain can be read again.");
        isChainLost = false;
        return result;
      }
      if (last === undefined) throw new Error(result);
      if (!isChainLost) {
        const minutes = Math.floor((getGraceMs() - last.ageMs()) / 60_000);
        report(`Using the last view of the contract for up to ${minutes} minutes: ${result}`);
      }
      isChainLost = true;
      usedAgeMs = last.ageMs();
      return { ...last.value, isLastView: true };
    }

    const readAdmission: Contract["readAdmission"] = async (machine) => {
      const { composeHash, deviceId, osImageHash } = machine;
      const key = `${contract.address} ${composeHash} ${deviceId} ${osImageHash}`;
      const last = recall(admissions, key, getGraceMs());
      const reading = contract
        .readAdmission(machine)
        .then((admission) => remember(admissions, key, admission));
      if (last === undefined) return await reading;
      const result = await waitForChain(reading, isChainLost ? 0 : chainWaitMs);
      if (typeof result !== "string") return result;
      usedAgeMs = Math.max(usedAgeMs, last.ageMs());
      return last.value;
    };

    return { ...contract, read, readAdmission };
  }

  return { wrap, measureLeftMs: () => getGraceMs() - viewAgeMs(), getUsedAgeMs: () => usedAgeMs };
}

/** @returns the result, or why the chain has supplied none. @throws ChainError if it is the wrong contract */
function waitForChain<Value extends object>(
  reading: Promise<Value>,
  waitMs = chainWaitMs,
): Promise<Value | string> {
  const result = reading.catch((error: unknown) => {
    const code = error instanceof ChainError ? error.fault.code : null;
    if (code === "chain.unreachable" || code === "chain.disputed") return describeError(error);
    throw error;
  });
  const reason = `too few RPC endpoints have responded in ${waitMs} ms`;
  return Promise.race([result, pause(waitMs, reason, { ref: false })]);
}

/** Also forgets whatever has expired. */
function recall<Value>(memory: Map<string, Remembered<Value>>, key: string, graceMs: number) {
  for (const [known, { ageMs }] of memory) if (ageMs() > graceMs) memory.delete(known);
  return memory.get(key);
}

function remember<Value>(memory: Map<string, Remembered<Value>>, key: string, value: Value): Value {
  memory.set(key, { value, ageMs: startAge() });
  return value;
}
