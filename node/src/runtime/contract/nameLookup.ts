/**
 * Looks up the names of the members' tokens in the background. Nothing that a member does waits for a name.
 *
 * A lookup starts only after a successful read of the contract, so none is wasted while the chain is down. Each token
 * gets a few attempts, and a name that was found is never asked for again.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { ChainView, Log } from "../ports.ts";
import type { MemberNames } from "./memberNames.ts";

export type TokenNameSearch = {
  readonly tokenIds: readonly bigint[];
  /** A block number at or before which all these tokens were minted. */
  readonly newestBlock: bigint;
  /** Also called for other tokens that the search comes across. */
  readonly onName: (tokenId: bigint, name: string) => void;
  readonly signal: AbortSignal;
};

/** Resolves when all names are found, or when there is nowhere left to look. */
export type FindTokenNames = (search: TokenNameSearch) => Promise<void>;

export type NameLookupOptions = {
  readonly names: Pick<MemberNames, "add" | "has">;
  readonly find: FindTokenNames;
  readonly nowMs: () => number;
  readonly log: Log;
  readonly signal: AbortSignal;
};

export type NameLookup = {
  onView(view: ChainView): void;
  /** Whether the token's name is likely to arrive in a moment, so that its id should not be used in its place yet. */
  isExpected(tokenId: bigint): boolean;
  /** Resolves once no name is expected. */
  settled(): Promise<void>;
};

/** The pauses between the attempts for one token. After the last attempt fails, the token is shown by its id. */
const pausesMs = [1_000, 10_000, 60_000, 600_000];
const expectedMsMax = 2_000;

export function createNameLookup(options: NameLookupOptions): NameLookup {
  const { names, find, nowMs, log, signal } = options;
  const attempts = new Map<bigint, { readonly count: number; readonly nextMs: number }>();
  const expected = new Map<bigint, Promise<void>>();

  function onView({ members, pending, block }: ChainView): void {
    const tokensToLookUp = [...members, ...pending]
      .map(({ tokenId }) => tokenId)
      .filter((id) => !names.has(id) && (attempts.get(id)?.nextMs ?? 0) <= nowMs());
    if (tokensToLookUp.length === 0) return;
    const newTokens = tokensToLookUp.filter((id) => !attempts.has(id));
    const done = attempt(tokensToLookUp, block.number);
    const expectationEnded = Promise.race([
      done,
      pause(expectedMsMax, undefined, { ref: false }),
    ]).then(() => {
      for (const id of newTokens) expected.delete(id);
    });
    for (const id of newTokens) expected.set(id, expectationEnded);
  }

  async function attempt(tokenIds: readonly bigint[], newestBlock: bigint): Promise<void> {
    for (const id of tokenIds) {
      attempts.set(id, { count: countAttempts(id) + 1, nextMs: Number.POSITIVE_INFINITY });
    }
    const reason = await find({ tokenIds, newestBlock, onName: names.add, signal }).then(
      () => "its NodeAccessMinted event was not found",
      (error: unknown) => String(error),
    );
    if (signal.aborted) return;
    for (const id of tokenIds.filter((tokenId) => !names.has(tokenId))) scheduleNext(id, reason);
  }

  function scheduleNext(tokenId: bigint, reason: string): void {
    const count = countAttempts(tokenId);
    const pauseMs = pausesMs[count - 1];
    if (pauseMs !== undefined) {
      attempts.set(tokenId, { count, nextMs: nowMs() + pauseMs });
      return;
    }
    log.info(
      { tokenId: tokenId.toString(), reason },
      `the name of token ${tokenId} could not be read from the chain, so its member is called ` +
        `token-${tokenId}. An RPC endpoint that serves old logs can provide the name`,
    );
  }

  function countAttempts(tokenId: bigint): number {
    return attempts.get(tokenId)?.count ?? 0;
  }

  return {
    onView,
    isExpected: (tokenId) => expected.has(tokenId) && !names.has(tokenId),
    async settled() {
      await Promise.all(expected.values());
    },
  };
}
