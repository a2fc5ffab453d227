/** The latest mandates and how they began, for display: who led, and who voted against whom. */
import { setTimeout as pause } from "node:timers/promises";
import { findBlockByAge } from "../../lib/blockSearch.ts";
import type { Block, ChainView, Log } from "../ports.ts";
import { searchLogs } from "./logRanges.ts";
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
/** How far back mandates are searched after a start: an hour, or more if that has few blocks. */
const history = { ms: 3_600_000, blocksMin: 2_000n } as const;
/**
 * Limits the requests to an endpoint that allows only small ranges. A change is in the blocks since the previous view:
 * with a minute between views, and five blocks a second, those are 60 ranges of five blocks, after three refused ones.
 */
const requestsMax = { history: 16, change: 68 } as const;
/** The event of a new mandate is searched again for this long, by the chain's clock. */
const logsLateMsMax = 20_000;
/** An RPC endpoint may report a block a moment before it has the block's logs. */
const [retriesMax, retryMs] = [2, 500];

type BlockAt = (number: bigint) => Promise<Block | null>;

export function trackMandates(
  {
    readMandates: read,
    blockAt,
  }: { readonly readMandates: ReadMandates; readonly blockAt: BlockAt },
  names: Pick<MemberNames, "forToken">,
  log: Log,
): Mandates {
  const knownMandates = new Map<number, KnownMandate>();
  let newest: ChainView | null = null;
  /** `block` is the newest block that is known to have this mandate and leader. */
  let lastRead = { mandate: 0, leader: "", block: -1n };
  let missingSinceMs: number | null = null;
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
    // A reorganisation may have replaced mandates that were read before.
    const isContinuation =
      lastRead.block >= 0n && view.mandate > lastRead.mandate && lastRead.block <= block.number;
    const from = isContinuation ? lastRead.block : await findHistoryStart(block, blockAt);
    const oldestMandate = Math.max(
      isContinuation ? lastRead.mandate + 1 : 1,
      view.mandate - mandatesMax + 1,
    );
    const search = await searchLogs({
      fromBlock: from,
      toBlock: block.number,
      requestsMax: isContinuation ? requestsMax.change : requestsMax.history,
      async read({ fromBlock, toBlock }) {
        const items = await read(fromBlock, toBlock);
        return { items, isLast: items.some(({ mandate }) => mandate <= oldestMandate) };
      },
    });
    if (search.end === "refused") throw search.refusal;
    const events = search.items;
    if (isContinuation && !events.some(({ mandate }) => mandate === view.mandate)) {
      missingSinceMs ??= block.timestampMs;
      if (block.timestampMs - missingSinceMs < logsLateMsMax)
        throw new Error(`the endpoint does not have the logs of mandate ${view.mandate} yet`);
    }
    missingSinceMs = null;
    for (const mandate of withTokens(events, members))
      knownMandates.set(mandate.event.mandate, mandate);
    lastRead = { mandate: view.mandate, leader: view.leader ?? "", block: block.number };
  }

  return {
    onView(view) {
      newest = view;
      if (findUnreadView() === null) lastRead = { ...lastRead, block: view.block.number };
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

async function findHistoryStart(newest: Block, blockAt: BlockAt): Promise<bigint> {
  if (newest.number <= history.blocksMin) return 0n;
  const byCount = newest.number - history.blocksMin;
  const byAge = await findBlockByAge(newest, history.ms, blockAt).then(
    (block) => block?.number ?? 0n,
    () => byCount,
  );
  return byAge < byCount ? byAge : byCount;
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
