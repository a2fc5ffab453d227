/** The faults of the links between nodes. Each direction combines the faults of its two ends. */

import { nodeName } from "../../target/addresses.ts";
import type { FaultLabel } from "../control/messages.ts";
import { cutOffMark } from "../control/messages.ts";
import { type LinkState, openLink } from "./link.ts";

const unheardMark: FaultLabel = { text: "not heard", hampers: true };

export type LinkFaults = {
  /** Replaces earlier partitions, unless they are to stay. */
  partition(cut: Partition): void;
  slow(numbers: readonly number[], by: Slowness): void;
  /** @param loss 0 to 1 */
  lossy(numbers: readonly number[], loss: number): void;
  heal(): void;
  between(from: number, to: number): LinkState;
  marksOn(number: number): readonly FaultLabel[];
};

export type Partition = {
  readonly numbers: readonly number[];
  /** The nodes on the other side; all others by default. */
  readonly from?: readonly number[] | undefined;
  /** The nodes that are cut off still hear the others. */
  readonly oneWay: boolean;
  /** Whether earlier partitions stay. */
  readonly stay?: boolean | undefined;
};

export type Slowness = Pick<LinkState, "delayMs" | "jitterMs" | "bytesPerSecond">;

export function createLinkFaults(): LinkFaults {
  const slowness = new Map<number, Slowness>();
  const losses = new Map<number, number>();
  let cuts: readonly Partition[] = [];

  return {
    partition(cut) {
      cuts = cut.stay === true ? [...cuts, cut] : [cut];
    },
    slow(numbers, by) {
      for (const number of numbers) slowness.set(number, by);
    },
    lossy(numbers, loss) {
      for (const number of numbers) losses.set(number, loss);
    },
    heal() {
      cuts = [];
      slowness.clear();
      losses.clear();
    },
    between: (from, to) => ({
      cut: cuts.some(
        (cut) => isBlocked(cut, from, to) || (!cut.oneWay && isBlocked(cut, to, from)),
      ),
      loss: Math.max(losses.get(from) ?? 0, losses.get(to) ?? 0),
      ...slower(slowness.get(from) ?? openLink, slowness.get(to) ?? openLink),
    }),
    marksOn(number) {
      const [delayMs, loss] = [slowness.get(number)?.delayMs ?? 0, losses.get(number) ?? 0];
      return [
        ...cuts.filter(({ numbers }) => numbers.includes(number)).map(toLabel),
        ...(delayMs > 0 ? [{ text: `links ${delayMs} ms slower`, hampers: false }] : []),
        ...(loss > 0 ? [{ text: `links lose ${Math.round(loss * 100)} %`, hampers: false }] : []),
      ];
    },
  };
}

/** Whether the second node no longer hears the first one. */
function isBlocked({ numbers, from: others }: Partition, from: number, to: number): boolean {
  return numbers.includes(from) && (others?.includes(to) ?? !numbers.includes(to));
}

function toLabel({ oneWay, from }: Partition): FaultLabel {
  const { text, hampers } = oneWay ? unheardMark : cutOffMark;
  if (from === undefined) return { text, hampers };
  return { text: `${text} ${oneWay ? "by" : "from"} ${from.map(nodeName).join(", ")}`, hampers };
}

function slower(a: Slowness, b: Slowness): Slowness {
  const { delayMs, jitterMs, bytesPerSecond } = a.delayMs > b.delayMs ? a : b;
  return { delayMs, jitterMs, bytesPerSecond };
}
