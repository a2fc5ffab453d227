/**
 * Serves the state of the cluster's governance contracts: balances and stakes, proposals, and the current parameters.
 * The service is read-only. To act, a wallet signs a transaction and sends it to the chain.
 */
import {
  type QueryContext,
  type RestoredContext,
  type Rows,
  service,
} from "../../framework/service.ts";
import { type ChainEvent, onEvents } from "../../services/events/handlers.ts";
import { deleteRows } from "../../services/restored.ts";
import { address } from "../../services/signed.ts";
import type { Steps } from "../../store/steps.ts";
import {
  governedParameters,
  onJobBook,
  onParams,
  readJobFee,
  readParameters,
} from "./parameters.ts";
import { byUrgency, snapshotQuorums, withPhase } from "./phases.ts";
import { onGovernor, onTimelock } from "./proposals.ts";
import {
  earnedInLast30Days,
  earnedNow,
  onStakingEvent,
  onTokenEvent,
  perToken,
  readStakeTotals,
  readSupply,
  toStakeView,
  zeroAddress,
} from "./stakes.ts";
import { type GovernanceTables, governanceTables } from "./tables.ts";
import { unknownProposal, withCallsToSign } from "./toSign.ts";

/** The contracts, keyed by their source names. Each lists the tables that contain only that contract's data. */
const contracts = {
  clustertoken: {
    handle(context: GovernanceTables, event: ChainEvent) {
      const { to } = event.args ?? {};
      // Burning reduces the supply, on which quorums depend.
      if (to === zeroAddress) snapshotQuorums(context);
      onTokenEvent(context, event);
    },
    tables: (context: GovernanceTables) => [context.balances],
  },
  staking: {
    handle: onStakingEvent,
    tables: (context: GovernanceTables) => [
      context.stakes,
      context.stakeTotals,
      context.sharing,
      context.earnedByDay,
    ],
  },
  governor: {
    handle: onGovernor,
    tables: (context: GovernanceTables) => [
      context.proposals,
      context.proposed,
      context.tallies,
      context.votes,
      context.quorumPercent,
      context.expiry,
    ],
  },
  timelock: { handle: onTimelock, tables: (context: GovernanceTables) => [context.operations] },
  clusterparams: {
    handle: onParams,
    tables: (context: GovernanceTables) => [context.parameterChanges, context.suspectAfterMs],
  },
  jobbook: { handle: onJobBook, tables: (context: GovernanceTables) => [context.jobFees] },
};

const base = service("governance", governanceTables);
for (const [source, { handle: applyEvent, tables: listTables }] of Object.entries(contracts)) {
  const handle = (event: ChainEvent, context: GovernanceTables) => {
    // A source's first event may come from a contract that replaces an earlier one, so clear the earlier contract's
    // data.
    if (event.nth === 1 && event.state === "confirmed") listTables(context).forEach(clearField);
    applyEvent(context, event);
  };
  // Other services need the job book's events untruncated, and must not skip any.
  onEvents(base, source, handle, { byAnyone: source !== "jobbook", forgets: true });
}

base.restored(adaptGovernance);

/** Deletes the data of the contracts that the restore has stopped following (see `events/restored.ts`). */
function adaptGovernance(context: RestoredContext<typeof governanceTables>): readonly string[] {
  if (context.origin.isSameContract) return [];
  const isDropped = (source: string) => !context.chainHandlers.has(`governance/${source}`);
  const notes = context.carried === undefined ? describeLosses(context, isDropped) : [];
  const fields = Object.entries(contracts).flatMap(([source, { tables }]): ClearableField[] =>
    isDropped(source) ? tables(context) : [],
  );
  for (const field of fields) if (!("entries" in field)) field.delete();
  if (!deleteRows(fields.filter((field) => "entries" in field))) context.repeat(null);
  return notes;
}

function describeLosses(context: GovernanceTables, isDropped: (source: string) => boolean) {
  const { staked, cooling } = readStakeTotals(context);
  const proposalCount = context.proposals.size;
  const defaults: Readonly<Record<string, { readonly value: number }>> = governedParameters;
  const voted = Object.entries(readParameters(context.parameterChanges))
    .filter(([name, value]) => defaults[name]?.value !== value)
    .map(([name, value]) => `${name}=${value}`);
  const notes = [
    isDropped("staking") &&
      (staked !== "0" || cooling !== "0") &&
      `Stakes stay in the old staking contract: ${BigInt(staked) + BigInt(cooling)} in the token's smallest unit. Their owners withdraw them there, and stake again with \`dstack-cluster governance stake\`.`,
    isDropped("governor") &&
      proposalCount > 0 &&
      `Proposals and their votes stay in the old governor: ${proposalCount}. Propose the open ones again.`,
    isDropped("clusterparams") &&
      voted.length > 0 &&
      `The parameters of the old governance no longer apply. To set them again, run \`dstack-cluster governance propose ${voted.slice(0, listedMax).join(" ")}\`.`,
  ];
  return notes.filter((note) => note !== false);
}

type ClearableField =
  | { entries(): Iterable<[id: string, row: unknown]>; delete(id: string): boolean }
  | { delete(): boolean };

function clearField(rows: ClearableField): void {
  if ("entries" in rows) for (const [id] of rows.entries()) rows.delete(id);
  else rows.delete();
}

type Following = Pick<QueryContext<typeof governanceTables, unknown, unknown>, "chainCursors">;

/** Data of a contract that is no longer followed does not count. */
function isFollowed({ chainCursors }: Following, source: keyof typeof contracts): boolean {
  return chainCursors.has(source);
}

/** No permission is needed, because this data is public on the chain. */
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
        "the same as /api/v1/governance, plus the numbers of stakers and proposals; `circulating`: neither staked nor in the timelock",
    },
    computeStats,
  )
  .query(
    "GET /api/v1/governance/accounts/:address",
    { open, about: "an account's balance, stake, votes and rewards" },
    (context) => {
      const parsed = address.safeParse(context.params.address);
      if (!parsed.success) {
        const detail = `expected an address, 0x and 40 hex digits, not ${context.params.address.slice(0, 80)}`;
        return context.refuse(400, "governance.address", { detail });
      }
      const balance = isFollowed(context, "clustertoken")
        ? context.balances.get(parsed.data)
        : undefined;
      const stake = isFollowed(context, "staking") ? context.stakes.get(parsed.data) : undefined;
      return { address: parsed.data, balance: balance ?? "0", ...toStakeView(context, stake) };
    },
  )
  .query(
    "GET /api/v1/governance/proposals",
    {
      open,
      about:
        "100 proposals: unfinished ones by votes, then the newest. `isCut`: the text is shortened; `phase`: the Governor's state; `quorum`: the required sum of votes in favor and abstentions",
    },
    (context) =>
      (isFollowed(context, "governor") ? [...context.proposals.entries()] : [])
        .map(([, proposal]) => withPhase(context, proposal))
        .sort(byUrgency)
        .slice(0, listedMax),
  )
  .query(
    "GET /api/v1/governance/proposals/:id",
    { open, about: "one whole proposal, with the 500 votes that have the most weight" },
    (context) => {
      // Block explorers show a proposal's id in hex.
      const id = context.params.id.replace(/^(?:0x[\da-f]{1,64}|\d{1,78})$/i, (number) =>
        BigInt(number).toString(),
      );
      const storedProposal = isFollowed(context, "governor")
        ? context.proposals.get(id)
        : undefined;
      const proposal =
        storedProposal ?? context.refuse(404, "proposal.unknown", unknownProposal(id));
      const votes = [...context.votes.entries(`${id}/`)];
      const voters = votes.map(([key, vote]) => ({
        voter: key.slice(key.lastIndexOf("/") + 1),
        ...vote,
      }));
      return {
        ...withPhase(context, proposal),
        ...context.proposed.get(id),
        voters: voters.reverse(),
      };
    },
  );

type ReadContext = QueryContext<typeof governanceTables, unknown, unknown>;

function buildOverview(context: ReadContext) {
  const { earnedPerUnit: _earned, ...stakes } = readStakeTotals(context);
  const earnings = {
    earnedPerToken: perToken(earnedNow(context)),
    earnedPerTokenIn30Days: perToken(earnedInLast30Days(context)),
  };
  const ifFollowed = <Value>(source: keyof typeof contracts, value: Value) =>
    isFollowed(context, source) ? value : null;
  return {
    supply: ifFollowed("clustertoken", readSupply(context)),
    stakes: ifFollowed("staking", { ...stakes, ...earnings }),
    parameters: ifFollowed("clusterparams", {
      ...readParameters(context.parameterChanges),
      ...(isFollowed(context, "jobbook") && { JOB_FEE_BASIS_POINTS: readJobFee(context) }),
    }),
  };
}

/** About 0.3 ms of work. */
const rowsPerStep = 50;

function* computeStats(context: ReadContext) {
  const overview = buildOverview(context);
  const { supply, stakes } = overview;
  const balanceOfContract = (source: string) => {
    const [, event] = context.chainEvents.entries(`${source}/`).next().value ?? [];
    return BigInt((event && context.balances.get(event.contract)) ?? 0);
  };
  const noPrice = "the cluster knows no price of its token; see stakes.earnedPerTokenIn30Days";
  return {
    ...overview,
    circulating:
      supply &&
      String(BigInt(supply) - balanceOfContract("staking") - balanceOfContract("timelock")),
    staked: stakes?.staked ?? null,
    stakers: stakes && (yield* countRows(context.stakes, ({ staked }) => staked !== "0")),
    proposals: isFollowed(context, "governor")
      ? yield* countRows(context.proposals, () => true)
      : null,
    marketCap: null,
    apr: null,
    reasons: { marketCap: noPrice, apr: noPrice },
  };
}

function* countRows<Row>(rows: Rows<Row>, predicate: (row: Row) => boolean): Steps<number> {
  let [scanned, count] = [0, 0];
  for (const [, row] of rows.entries()) {
    count += Number(predicate(row));
    scanned += 1;
    if (scanned % rowsPerStep === 0) yield;
  }
  return count;
}
