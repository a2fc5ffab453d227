/** The latest mandates and how they began, for display: who led, and who voted against whom. */
import { setTimeout as pause } from "node:timers/promises";
import { ClusterError } from "../../errors.ts";
import type { ChainView, Log } from "../ports.ts";
import type { MemberNames } from "./memberNames.ts";

export type MandateStart = {
  readonly mandate: number;
  /** Slot of the new leader. */
  readonly leader: number;
  readonly reason: "genesis" | "no-confidence" | "hand-over" | "admit" | "remove" | "cold-start";
  /**
   * Slots of the members whose votes ended the previous mandate; empty if it ended for another reason, or the voters
   * are unknown.
   */
  readonly voters: readonly number[];
  readonly block: number;
  /** The time of that block, since the Unix epoch; null if the endpoint did not return it. */
  readonly timeMs: number | null;
  /** Hash of the transaction that began the mandate. */
  readonly transaction: string;
  readonly leaderName: string;
  /** In the same order as `voters`. */
  readonly voterNames: readonly string[];
};

/** A mandate as the contract's events describe it. The events identify members only by slot. */
export type MandateEvent = Omit<MandateStart, "leaderName" | "voterNames"> & {
  /** The member whose removal began the mandate, if any. */
  readonly removed: { readonly slot: number; readonly tokenId: bigint } | null;
};

/**
 * `tokens` has the token in each slot during that mandate. A slot may have been reassigned to another member since
 * then.
 */
type KnownMandate = {
  readonly event: MandateEvent;
  readonly tokens: ReadonlyMap<number, bigint>;
};

/** Mandates that began in blocks `from` to `to`, both included, oldest first. */
export type ReadMandates = (from: bigint, to: bigint) => Promise<readonly MandateEvent[]>;

export type Mandates = {
  onView(view: ChainView): void;
  /** Resolves when the mandates up to the last view are read, or after a few failed attempts. */
  caughtUp(): Promise<void>;
  /** Newest first. */
  latest(): readonly MandateStart[];
};

const mandatesMax = 12;
/** Most RPC endpoints search logs in at most this many blocks at a time. On Ethereum that is a third of a day. */
const blocksMax = 2_000n;
/** An RPC endpoint may report a block a moment before it has the block's logs. */
const [retriesMax, retryMs] = [2, 500];

export function trackMandates(
  read: ReadMandates,
  names: Pick<MemberNames, "forToken">,
  log: Log,
): Mandates {
  const knownMandates = new Map<number, KnownMandate>();
  let newest: ChainView | null = null;
  let lastRead = { mandate: 0, leader: "", block: -1n };
  /** The newest block that is known to have no change of mandate or leader. */
  let lastUnchangedBlock = -1n;
  let reading: Promise<void> | null = null;

  function findUnreadView(): ChainView | null {
    if (newest === null) return null;
    const { mandate, leader } = newest.view;
    return mandate !== lastRead.mandate || (leader ?? "") !== lastRead.leader ? newest : null;
  }

  function catchUp(): Promise<void> {
    if (reading === null && findUnreadView() !== null) reading = readNewMandates();
    return reading ?? Promise.resolve();
  }

  async function readNewMandates(): Promise<void> {
    try {
      for (let unread = findUnreadView(); unread !== null; unread = findUnreadView())
        await readUpTo(unread);
    } catch (error) {
      log.debug({ reason: String(error) }, "the history of mandates could not be read");
    } finally {
      reading = null;
    }
  }

  async function readUpTo({ view, members, block }: ChainView): Promise<void> {
    const earliest = block.number > blocksMax ? block.number - blocksMax : 0n;
    // A reorganisation may have replaced mandates that were read before.
    const isContinuation = view.mandate > lastRead.mandate && lastRead.block <= block.number;
    const from = isContinuation && lastRead.block > earliest ? lastRead.block : earliest;
    const events = await read(from, block.number).catch((error: unknown) => {
      // Some endpoints allow only a smaller block range. The change itself is in the last few blocks, so search only
      // those.
      if (!isTooLarge(error)) throw error;
      return read(
        lastUnchangedBlock >= 0n && lastUnchangedBlock < block.number
          ? lastUnchangedBlock
          : block.number,
        block.number,
      );
    });
    for (const mandate of withTokens(events, members))
      knownMandates.set(mandate.event.mandate, mandate);
    lastRead = { mandate: view.mandate, leader: view.leader ?? "", block: block.number };
    lastUnchangedBlock = block.number;
  }

  return {
    onView(view) {
      newest = view;
      if (findUnreadView() === null) lastUnchangedBlock = view.block.number;
      void catchUp();
    },
    async caughtUp() {
      await catchUp();
      for (
        let retriesLeft = retriesMax;
        retriesLeft > 0 && findUnreadView() !== null;
        retriesLeft -= 1
      ) {
        await pause(retryMs, undefined, { ref: false });
        await catchUp();
      }
    },
    latest: () => {
      const currentMandate = newest?.view.mandate ?? 0;
      // Leave out mandates that a chain reorganisation has reverted.
      const all = [...knownMandates.values()].filter(
        ({ event }) => event.mandate <= currentMandate,
      );
      all.sort((a, b) => b.event.mandate - a.event.mandate);
      return all.slice(0, mandatesMax).map((mandate) => withNames(mandate, names));
    },
  };
}

function isTooLarge(error: unknown): boolean {
  return error instanceof ClusterError && error.fault.code === "chain.tooLarge";
}

/**
 * Finds the token in each slot for every mandate. It goes back in time from the current members, and puts each removed
 * member back into its slot.
 */
function withTokens(
  oldestFirst: readonly MandateEvent[],
  members: ChainView["members"],
): readonly KnownMandate[] {
  let tokens = new Map(members.map(({ slot, tokenId }) => [slot, tokenId]));
  const knownMandates: KnownMandate[] = [];
  for (const event of oldestFirst.toReversed()) {
    knownMandates.push({ event, tokens });
    const { removed } = event;
    if (removed !== null) tokens = new Map(tokens).set(removed.slot, removed.tokenId);
  }
  return knownMandates;
}

function withNames(
  { event: { removed: _, ...mandateEvent }, tokens }: KnownMandate,
  names: Pick<MemberNames, "forToken">,
): MandateStart {
  function findName(slot: number): string {
    const tokenId = tokens.get(slot);
    return tokenId === undefined ? "a former member" : names.forToken(tokenId);
  }
  return {
    ...mandateEvent,
    leaderName: findName(mandateEvent.leader),
    voterNames: mandateEvent.voters.map(findName),
  };
}
