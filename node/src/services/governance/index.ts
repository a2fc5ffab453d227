/**
 * The cluster's governance, as its contracts report it: balances and stakes, proposals, and the parameters in force. It
 * only reads: to act, a wallet signs a transaction and sends it to the chain.
 */
import { type QueryContext, type Rows, service } from "../../framework/service.ts";
import type { Steps } from "../../store/steps.ts";
import { type ChainEvent, onEvents } from "../events/handlers.ts";
import { address } from "../signed.ts";
import { onJobBook, onParams, readJobFee, readParameters } from "./parameters.ts";
import { byUrgency, snapshotQuorums, withPhase } from "./phases.ts";
import { onGovernor, onTimelock } from "./proposals.ts";
import {
  earnedInLast30Days,
  earnedNow,
  onStaking,
  onToken,
  perToken,
  readStakeTotals,
  readSupply,
  toStakeView,
  zeroAddress,
} from "./stakes.ts";
import { type GovernanceTables, governanceTables } from "./tables.ts";
import { unknownProposal, withCallsToSign } from "./toSign.ts";

/** The contracts, by the names under which they are followed, each with the tables that hold only its data. */
const contracts = {
  clustertoken: {
    handle(c: GovernanceTables, event: ChainEvent) {
      const { to } = event.args ?? {};
      // Burning reduces the supply, on which quorums depend.
      if (to === zeroAddress) snapshotQuorums(c);
      onToken(c, event);
    },
    tables: (c: GovernanceTables) => [c.balances],
  },
  staking: {
    handle: onStaking,
    tables: (c: GovernanceTables) => [c.stakes, c.stakeTotals, c.sharing, c.earnedByDay],
  },
  governor: {
    handle: onGovernor,
    tables: (c: GovernanceTables) => [
      c.proposals,
      c.proposed,
      c.tallies,
      c.votes,
      c.quorumPercent,
      c.expiry,
    ],
  },
  timelock: { handle: onTimelock, tables: (c: GovernanceTables) => [c.operations] },
  clusterparams: {
    handle: onParams,
    tables: (c: GovernanceTables) => [c.parameterChanges, c.suspectAfterMs],
  },
  jobbook: { handle: onJobBook, tables: (c: GovernanceTables) => [c.jobFees] },
};

const base = service("governance", governanceTables);
for (const [source, { handle: take, tables: kept }] of Object.entries(contracts)) {
  const handle = (event: ChainEvent, c: GovernanceTables) => {
    // The first event of a contract that replaces another one.
    if (event.nth === 1 && event.state === "confirmed") kept(c).forEach(clear);
    take(c, event);
  };
  // Other services need the job book's events whole, and may skip none.
  onEvents(base, source, handle, { byAnyone: source !== "jobbook", forgets: true });
}

type ClearableField =
  | { entries(): Iterable<[id: string, row: unknown]>; delete(id: string): boolean }
  | { delete(): boolean };

function clear(rows: ClearableField): void {
  if ("entries" in rows) for (const [id] of rows.entries()) rows.delete(id);
  else rows.delete();
}

type Following = Pick<QueryContext<typeof governanceTables, unknown, unknown>, "chainCursors">;

/** Data of a contract that is no longer followed does not count. */
function isFollowed({ chainCursors }: Following, source: keyof typeof contracts): boolean {
  return chainCursors.has(source);
}

/** Open, because it is public on the chain. */
const open = true;
const listedMax = 100;

export const governance = withCallsToSign(base)
  .query(
    "GET /api/v1/governance",
    {
      open,
      about:
        "supply, stakes, rewards and parameters (JOB_FEE_BASIS_POINTS: hundredths of a percent); null where no such contract is followed",
    },
    buildOverview,
  )
  .query(
    "GET /api/v1/governance/stats",
    {
      open,
      about:
        "as /api/v1/governance, and the numbers of stakers and proposals; `circulating`: neither staked nor in the timelock",
    },
    computeStats,
  )
  .query(
    "GET /api/v1/governance/accounts/:address",
    { open, about: "an account's balance, stake, votes and rewards" },
    (c) => {
      const read = address.safeParse(c.params.address);
      if (!read.success) {
        const detail = `expected an address, 0x and 40 hex digits, not ${c.params.address.slice(0, 80)}`;
        return c.refuse(400, "governance.address", { detail });
      }
      const balance = isFollowed(c, "clustertoken") ? c.balances.get(read.data) : undefined;
      const stake = isFollowed(c, "staking") ? c.stakes.get(read.data) : undefined;
      return { address: read.data, balance: balance ?? "0", ...toStakeView(c, stake) };
    },
  )
  .query(
    "GET /api/v1/governance/proposals",
    {
      open,
      about:
        "100 proposals: unfinished ones by votes, then the newest. `isCut`: the text is shortened; `phase`: the Governor's state; `quorum`: needed from votes for and abstentions together",
    },
    (c) =>
      (isFollowed(c, "governor") ? [...c.proposals.entries()] : [])
        .map(([, proposal]) => withPhase(c, proposal))
        .sort(byUrgency)
        .slice(0, listedMax),
  )
  .query(
    "GET /api/v1/governance/proposals/:id",
    { open, about: "one whole proposal, with the 500 heaviest votes" },
    (c) => {
      const { id } = c.params;
      const known = isFollowed(c, "governor") ? c.proposals.get(id) : undefined;
      const proposal = known ?? c.refuse(404, "proposal.unknown", unknownProposal(id));
      const votes = [...c.votes.entries(`${id}/`)];
      const voters = votes.map(([key, vote]) => ({
        voter: key.slice(key.lastIndexOf("/") + 1),
        ...vote,
      }));
      return { ...withPhase(c, proposal), ...c.proposed.get(id), voters: voters.reverse() };
    },
  );

type ReadContext = QueryContext<typeof governanceTables, unknown, unknown>;

function buildOverview(c: ReadContext) {
  const { earnedPerUnit: _earned, ...stakes } = readStakeTotals(c);
  const earnings = {
    earnedPerToken: perToken(earnedNow(c)),
    earnedPerTokenIn30Days: perToken(earnedInLast30Days(c)),
  };
  const ifFollowed = <Value>(source: keyof typeof contracts, value: Value) =>
    isFollowed(c, source) ? value : null;
  return {
    supply: ifFollowed("clustertoken", readSupply(c)),
    stakes: ifFollowed("staking", { ...stakes, ...earnings }),
    parameters: ifFollowed("clusterparams", {
      ...readParameters(c.parameterChanges),
      ...(isFollowed(c, "jobbook") && { JOB_FEE_BASIS_POINTS: readJobFee(c) }),
    }),
  };
}

/** About 0.3 ms of work. */
const rowsPerStep = 50;

function* computeStats(c: ReadContext) {
  const overview = buildOverview(c);
  const { supply, stakes } = overview;
  const balanceOfContract = (source: string) => {
    const [, event] = c.chainEvents.entries(`${source}/`).next().value ?? [];
    return BigInt((event && c.balances.get(event.contract)) ?? 0);
  };
  const noPrice = "the cluster knows no price of its token; see stakes.earnedPerTokenIn30Days";
  return {
    ...overview,
    circulating:
      supply &&
      String(BigInt(supply) - balanceOfContract("staking") - balanceOfContract("timelock")),
    staked: stakes?.staked ?? null,
    stakers: stakes && (yield* countRows(c.stakes, ({ staked }) => staked !== "0")),
    proposals: isFollowed(c, "governor") ? yield* countRows(c.proposals, () => true) : null,
    marketCap: null,
    apr: null,
    reasons: { marketCap: noPrice, apr: noPrice },
  };
}

function* countRows<Row>(rows: Rows<Row>, counts: (row: Row) => boolean): Steps<number> {
  let [scanned, count] = [0, 0];
  for (const [, row] of rows.entries()) {
    count += Number(counts(row));
    scanned += 1;
    if (scanned % rowsPerStep === 0) yield;
  }
  return count;
}
