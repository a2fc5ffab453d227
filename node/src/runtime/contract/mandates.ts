/** The latest mandates and how they began, shown to people: who led, and who voted against whom. */
import type { ChainView, Log } from "../ports.ts";

export type MandateBegun = {
  readonly mandate: number;
  /** Slot of the new leader. */
  readonly leader: number;
  readonly reason: "genesis" | "no-confidence" | "hand-over" | "admit" | "remove" | "cold-start";
  /** Slots of the members whose votes ended the previous mandate; none if it ended otherwise, or they are unknown. */
  readonly voters: readonly number[];
  readonly block: number;
  /** The time of that block, since the Unix epoch; null if the endpoint did not return it. */
  readonly timeMs: number | null;
};

/** Mandates that began in blocks `from` to `to`, both included, oldest first. */
export type ReadMandates = (from: bigint, to: bigint) => Promise<readonly MandateBegun[]>;

export type Mandates = {
  onView(view: ChainView): void;
  /** Newest first. */
  latest(): readonly MandateBegun[];
};

const keptMax = 12;
/** Most endpoints search at most this many blocks at a time: on Ethereum a third of a day. */
const blocksMax = 2_000n;

export function keepMandates(read: ReadMandates, log: Log): Mandates {
  const known = new Map<number, MandateBegun>();
  let newest: ChainView | null = null;
  let readTo = { mandate: 0, leader: "", block: -1n };
  let isReading = false;

  function isNews({ view }: ChainView): boolean {
    return view.mandate !== readTo.mandate || (view.leader ?? "") !== readTo.leader;
  }

  async function catchUp(): Promise<void> {
    if (isReading) return;
    isReading = true;
    try {
      while (newest !== null && isNews(newest)) {
        const { view, block } = newest;
        const earliest = block.number > blocksMax ? block.number - blocksMax : 0n;
        // A reorganisation may have replaced mandates that were read before.
        const goesOn = view.mandate > readTo.mandate && readTo.block <= block.number;
        const from = goesOn && readTo.block > earliest ? readTo.block : earliest;
        for (const one of await read(from, block.number)) known.set(one.mandate, one);
        readTo = { mandate: view.mandate, leader: view.leader ?? "", block: block.number };
      }
    } catch (error) {
      log.debug({ reason: String(error) }, "how mandates began could not be read");
    } finally {
      isReading = false;
    }
  }

  return {
    onView(view) {
      newest = view;
      void catchUp();
    },
    latest: () => {
      const inForce = newest?.view.mandate ?? 0;
      // Leave out mandates that a reorganisation has taken back.
      const all = [...known.values()].filter(({ mandate }) => mandate <= inForce);
      return all.sort((a, b) => b.mandate - a.mandate).slice(0, keptMax);
    },
  };
}
