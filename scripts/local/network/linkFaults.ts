/**
 * The faults of the links between nodes. The state of a link in each direction combines the faults of the nodes at its
 * two ends.
 */

import { nodeName } from "../../clusterAccess/addresses.ts";
import type { FaultLabel } from "../control/messages.ts";
import { cutOffLabel } from "../control/messages.ts";
import { type LinkState, openLink } from "./link.ts";

const oneWayLabel: FaultLabel = { text: "not heard", hampers: true };

export type LinkFaults = {
  /** Replaces earlier partitions, unless `stay` is set. */
  partition(cut: Partition): void;
  slow(numbers: readonly number[], settings: Slowness): void;
  /** @param loss 0 to 1 */
  lossy(numbers: readonly number[], loss: number): void;
  heal(): void;
  getLinkState(from: number, to: number): LinkState;
  listLabels(number: number): readonly FaultLabel[];
};

export type Partition = {
  readonly numbers: readonly number[];
  /** The nodes on the other side; all others by default. */
  readonly from?: readonly number[] | undefined;
  /** The nodes that are cut off can still receive, but cannot send. */
  readonly oneWay: boolean;
  /** Whether earlier partitions remain in place. */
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
    slow(numbers, settings) {
      for (const number of numbers) slowness.set(number, settings);
    },
    lossy(numbers, loss) {
      for (const number of numbers) losses.set(number, loss);
    },
    heal() {
      cuts = [];
      slowness.clear();
      losses.clear();
    },
    getLinkState: (from, to) => ({
      isCut: cuts.some(
        (cut) => isBlocked(cut, from, to) || (!cut.oneWay && isBlocked(cut, to, from)),
      ),
      loss: Math.max(losses.get(from) ?? 0, losses.get(to) ?? 0),
      ...pickSlower(slowness.get(from) ?? openLink, slowness.get(to) ?? openLink),
    }),
    listLabels(number) {
      const [delayMs, loss] = [slowness.get(number)?.delayMs ?? 0, losses.get(number) ?? 0];
      return [
        ...cuts.filter(({ numbers }) => numbers.includes(number)).map(toLabel),
        ...(delayMs > 0 ? [{ text: `links ${delayMs} ms slower`, hampers: false }] : []),
        ...(loss > 0 ? [{ text: `links lose ${Math.round(loss * 100)} %`, hampers: false }] : []),
      ];
    },
  };
}

/** Whether the partition blocks messages from node `from` to node `to`. */
function isBlocked({ numbers, from: otherSide }: Partition, from: number, to: number): boolean {
  return numbers.includes(from) && (otherSide?.includes(to) ?? !numbers.includes(to));
}

function toLabel({ oneWay, from }: Partition): FaultLabel {
  const { text, hampers } = oneWay ? oneWayLabel : cutOffLabel;
  if (from === undefined) return { text, hampers };
  return { text: `${text} ${oneWay ? "by" : "from"} ${from.map(nodeName).join(", ")}`, hampers };
}

function pickSlower(a: Slowness, b: Slowness): Slowness {
  const { delayMs, jitterMs, bytesPerSecond } = a.delayMs > b.delayMs ? a : b;
  return { delayMs, jitterMs, bytesPerSecond };
}
