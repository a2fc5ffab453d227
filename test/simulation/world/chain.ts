/**
 * The chain: its blocks, the transactions that wait for one, and what each member's RPC endpoint shows.
 *
 * A reorganisation drops blocks. Their transactions wait again, and are mined in another order or never, so a term
 * may get another leader.
 */

import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import type { Boot, Hash } from "../../../node/src/consensus/state/ids.ts";
import type { Roster } from "../../../node/src/consensus/state/roster.ts";
import type { Block as Header } from "../../../node/src/runtime/ports.ts";
import type { Random } from "../../../scripts/lib/random.ts";
import { type Call, countRecoveries, type Ledger, toContractView } from "../contract/ledger.ts";

export type Transaction = {
  readonly name: string;
  readonly call: Call;
  /**
   * Called when a block includes the transaction, and again if a new block does after a reorganisation. Not called if
   * it reverts.
   */
  readonly onMined?: () => void;
};

/** The behaviour of one member's endpoint. */
export type Endpoint = {
  /** It does not respond. */
  away: boolean;
  flapping: Flapping | null;
  /** How many blocks it is behind the head. */
  lagBlocks: number;
  /** What it keeps showing while it is stuck at one block. */
  stuckAt: { readonly view: ContractView; readonly headers: readonly Header[] } | null;
  lie: Lie | null;
  /** The lie shows a made-up cluster: see madeUp.ts. */
  makesUp: boolean;
};

/** The endpoint responds to a few requests, and then to none for about `downMs`. */
type Flapping = {
  readonly responsesMax: number;
  responsesLeft: number;
  readonly downMs: number;
  backAtMs: number;
};

/** The blocks that an endpoint shows. */
export type ShownBlocks = { readonly head: Header; blockAt(number: bigint): Header | null };

export type Caller = {
  readonly boot: Boot;
  /** The beginning of its log. */
  readonly beginning: Hash;
};
/** Returns what the endpoint shows instead of the truth. */
export type Lie = (truth: ContractView, caller: Caller) => ContractView;

export type Chain = {
  /** One per site. */
  readonly endpoints: readonly Endpoint[];
  /** While halted, nothing is mined. */
  halt(halted: boolean): void;
  /** While this is on, whatever is sent through an endpoint is lost. */
  loseTransactions(isLosing: boolean): void;
  /** Whether blocks are mined, transactions arrive, and all endpoints show the newest block. */
  isWorking(): boolean;
  /** What a working endpoint shows. */
  newestView(): ContractView;
  /** Ends all faults of the chain and its endpoints, except those of the sites before `firstSite`. */
  repair(firstSite?: number): void;
  /** Makes the endpoint at `site` show the newest block from now on. */
  freezeEndpoint(site: number): void;
  /**
   * Sends through the endpoint at `site`, or directly if that is null. The transaction is lost if the endpoint is unreachable.
   */
  send(site: number | null, transaction: Transaction): void;
  /** Returns what the endpoint at `site` shows; null if it is unreachable. */
  read(site: number, caller: Caller): ContractView | null;
  /** Makes one request to the endpoint at `site`. False if it fails. */
  request(site: number): boolean;
  /** What that endpoint shows if it responds. */
  showBlocks(site: number): ShownBlocks;
  mine(): void;
  /**
   * Drops up to `depth` blocks, but never the first genesis or the last confirmed cold start. Each of their transactions is
   * lost for good with probability `lost`; the others wait again.
   */
  reorganise(depth: number, lost: number): void;
  /** The contract's newest state. In the world of an abandoned cluster, it is the last state before the recovery. */
  head(): Ledger;
  /** The contract's newest state in any world. */
  contract(): Ledger;
};

type Block = {
  readonly number: number;
  /** Number of the block that began the present term. */
  readonly termSince: number;
  readonly ledger: Ledger;
  readonly view: ContractView;
  readonly transactions: readonly Transaction[];
};

/** No endpoint lags further behind, and no reorganisation is deeper. */
export const blocksKept = 64;

export function createChain(options: {
  readonly genesis: Ledger;
  readonly random: Random;
  readonly nowMs: () => number;
  /** How much faster than `nowMs` the timestamps of blocks advance. Only attestation reads them. */
  readonly clockRate: number;
  readonly note: (line: () => string) => void;
  readonly siteCount: number;
  /** Number of blocks after which a term counts as confirmed, including the one that began it. */
  readonly confirmations: number;
  /** Whether the fault model allows this roster. A transaction that would lead to another one waits. */
  readonly allows: (roster: Roster) => boolean;
  /** Called with the effect of each mined transaction. */
  readonly inspect: (before: Ledger, after: Ledger) => void;
}): Chain {
  const { genesis, random, nowMs, note, siteCount, confirmations, allows, inspect } = options;
  const endpoints = Array.from({ length: siteCount }, (): Endpoint => ({ ...workingEndpoint }));
  const first = { number: 0, termSince: 0, ledger: genesis, transactions: [] };
  let blocks: Block[] = [{ ...first, view: toContractView(genesis, confirmations === 1) }];
  /** Those of all blocks, by number. */
  const headers: Header[] = [{ number: 0n, hash: "0x0", timestampMs: 0 }];
  let minedCount = 0;
  const flaps = random.fork(1);
  let waiting: Transaction[] = [];
  let halted = false;
  let isLosing = false;
  /** Reorganisations do not drop the block with this number: see `firmAfter`. */
  let firmNumber = 0;
  const newest = () => blocks.at(-1) as Block;
  const head = () => newest().ledger;

  function mine(): void {
    if (halted) return;
    const before = newest();
    let { ledger } = before;
    const mined: Transaction[] = [];
    const late: Transaction[] = [];
    for (const transaction of waiting) {
      const after = transaction.call(ledger, nowMs());
      if (after !== null && after.roster !== ledger.roster && !allows(after.roster)) {
        late.push(transaction);
        continue;
      }
      note(() => `chain: ${transaction.name} ${after === null ? "reverts" : "is mined"}`);
      if (after === null) continue;
      inspect(ledger, after);
      ledger = after;
      mined.push(transaction);
    }
    waiting = late;
    blocks.push(blockAfter(before, { ledger, transactions: mined, confirmations }));
    minedCount += 1;
    headers.push({
      number: BigInt(headers.length),
      hash: `0x${minedCount}`,
      timestampMs: nowMs() * options.clockRate,
    });
    firmNumber = Math.max(firmNumber, firmAfter(blocks, confirmations));
    if (blocks.length > blocksKept) blocks = blocks.slice(-blocksKept);
    for (const { onMined } of mined) onMined?.();
  }

  function reorganise(depth: number, lost: number): void {
    if (head().mandate === 0 && countRecoveries(head()) === 0) return;
    const firm = blocks.filter(({ number }) => number <= firmNumber).length;
    const kept = Math.max(blocks.length - depth, firm, 1);
    const again = blocks[kept - 1]?.ledger.roster ?? head().roster;
    if (kept >= blocks.length || (again !== head().roster && !allows(again))) return;
    const dropped = blocks.slice(kept).flatMap(({ transactions }) => transactions);
    blocks = blocks.slice(0, kept);
    headers.length = newest().number + 1;
    note(() => `chain: reorganised, ${dropped.length} transactions wait again or are lost`);
    for (const transaction of dropped) {
      if (random.chance(lost)) continue;
      waiting.splice(random.integer(0, waiting.length), 0, transaction);
    }
  }

  const request = (site: number) => responds(endpoints[site], nowMs(), flaps);

  return {
    endpoints,
    request,
    showBlocks: (site) => showBlocks(endpoints[site] ?? workingEndpoint, blocks, headers),
    halt(value) {
      halted = value;
    },
    loseTransactions(value) {
      isLosing = value;
    },
    isWorking: () => !halted && !isLosing && endpoints.every(isWorking),
    repair(firstSite = 0) {
      halted = false;
      isLosing = false;
      for (const endpoint of endpoints.slice(firstSite)) repairEndpoint(endpoint);
    },
    freezeEndpoint(site) {
      const endpoint = endpoints[site];
      if (endpoint !== undefined)
        endpoint.stuckAt ??= { view: newest().view, headers: [...headers] };
    },
    send(site, transaction) {
      if (site !== null && (isLosing || !request(site))) return;
      waiting.push(transaction);
    },
    read: (site, caller) =>
      request(site) ? showView(endpoints[site] ?? workingEndpoint, blocks, caller) : null,
    mine,
    reorganise,
    newestView: () => newest().view,
    head,
    contract: head,
  };
}

const workingEndpoint: Endpoint = {
  away: false,
  flapping: null,
  lagBlocks: 0,
  stuckAt: null,
  lie: null,
  makesUp: false,
};

export function repairEndpoint(endpoint: Endpoint): void {
  Object.assign(endpoint, workingEndpoint);
}

function isWorking({ away, flapping, lagBlocks, stuckAt, lie }: Endpoint): boolean {
  return !away && flapping === null && lagBlocks === 0 && stuckAt === null && lie === null;
}

function responds(endpoint: Endpoint | undefined, nowMs: number, random: Random): boolean {
  if (endpoint === undefined || endpoint.away) return false;
  const { flapping } = endpoint;
  if (flapping === null) return true;
  if (nowMs < flapping.backAtMs) return false;
  flapping.responsesLeft -= 1;
  if (flapping.responsesLeft > 0) return true;
  flapping.responsesLeft = random.integer(1, flapping.responsesMax);
  flapping.backAtMs = nowMs + flapping.downMs * (0.5 + random.float());
  return true;
}

function findShownBlock({ lagBlocks }: Endpoint, blocks: readonly Block[]): Block {
  return blocks[Math.max(blocks.length - 1 - lagBlocks, 0)] as Block;
}

function showBlocks(
  endpoint: Endpoint,
  blocks: readonly Block[],
  current: readonly Header[],
): ShownBlocks {
  const { stuckAt } = endpoint;
  const headers = stuckAt?.headers ?? current;
  const head = headers.at(
    stuckAt === null ? findShownBlock(endpoint, blocks).number : -1,
  ) as Header;
  return {
    head,
    blockAt: (number) => (number > head.number ? null : (headers[Number(number)] ?? null)),
  };
}

function showView(endpoint: Endpoint, blocks: readonly Block[], caller: Caller): ContractView {
  const { view } = endpoint.stuckAt ?? findShownBlock(endpoint, blocks);
  return endpoint.lie === null ? view : endpoint.lie(view, caller);
}

/** Number of the block with the genesis, or with the last cold start that replicas may have acted on. */
function firmAfter(blocks: readonly Block[], confirmations: number): number {
  const confirmed = blocks.at(-confirmations)?.ledger;
  const recoveries = confirmed === undefined ? 0 : countRecoveries(confirmed);
  const count = Math.max(confirmed?.beginnings.length ?? 0, recoveries === 0 ? 1 : 0);
  const isFirm = ({ ledger }: Block) =>
    count > 0 && countRecoveries(ledger) === recoveries && ledger.beginnings.length >= count;
  return blocks.find(isFirm)?.number ?? 0;
}

function blockAfter(
  before: Block,
  {
    ledger,
    transactions,
    confirmations,
  }: Pick<Block, "ledger" | "transactions"> & { readonly confirmations: number },
): Block {
  const number = before.number + 1;
  const termSince = ledger.mandate === before.ledger.mandate ? before.termSince : number;
  const confirmed = number - termSince >= confirmations - 1;
  const isSame = ledger === before.ledger && confirmed === before.view.confirmed;
  const view = isSame ? before.view : toContractView(ledger, confirmed);
  return { number, termSince, ledger, view, transactions };
}
