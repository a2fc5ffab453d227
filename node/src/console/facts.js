/** Derives facts from a report: who leads, who is in touch, how many more may fail. */
import { duration, slotList, slotName, timeOf } from "./format.js";

/** Members report several times a second. */
const touchMs = 2_000;

export const isHeard = ({ lastHeardMs }) => lastHeardMs !== null && lastHeardMs < touchMs;

/** A member that is heard and has rejoined counts towards the quorum. */
export const isInTouch = (member) =>
  isHeard(member) && (member.role === "leader" || member.role === "follower");

export const seated = (report) => (report.members ?? []).filter(({ role }) => role !== "pending");

/** How many more members may fail until nothing can be written; below 0: so many are missing. */
export function spare(report) {
  const { quorum } = report.status;
  return quorum === null ? null : seated(report).filter(isInTouch).length - quorum;
}

/** Since when the leader has led, by the contract: milliseconds since the Unix epoch; null: not known. */
export function ledSince({ status, mandates }) {
  const other = mandates.findIndex(({ leader }) => leader !== status.leader?.slot);
  const first = other < 0 ? mandates.at(-1) : mandates[other - 1];
  return first?.timeMs ?? null;
}

/** The member that lags most behind the commit index; null if none lags. */
export function slowest(report) {
  const lagging = seated(report).filter(({ lagEntries }) => lagEntries > 0);
  return lagging.sort((a, b) => b.lagEntries - a.lagEntries)[0] ?? null;
}

/**
 * The one thing to know first.
 *
 * @param reports what other members answered when asked themselves (views.js)
 * @returns `tone` is one of "good", "warn", "bad"; `more` may change from second to second
 */
export function headline(report, reports) {
  const { status, health, members } = report;
  if (status.leader !== null && health.ok) {
    const since = ledSince(report);
    const more = since === null ? "" : `for ${duration(report.timeMs - since)}`;
    const tone = spare(report) > 0 || status.members < 3 ? "good" : "warn";
    return { tone, text: `${slotName(status.leader.slot)} leads`, more };
  }
  const elsewhere = leaderElsewhere(status, reports);
  // While members elect another leader they hear each other.
  if (elsewhere !== null && spare(report) < 0) {
    const text = "This node is cut off";
    return { tone: "bad", text, more: `the others follow slot ${elsewhere}` };
  }
  if (members === null || status.role === "unregistered" || status.role === "pending") {
    return { tone: "warn", text: "This node is starting", more: "" };
  }
  return { tone: "bad", text: "No leader", more: "nothing is written until one is elected" };
}

/** The leader that most of the other members report. */
function leaderElsewhere(status, reports) {
  const named = [...reports.values()].flatMap((one) =>
    one?.health.ok ? (one.status.leader?.slot ?? []) : [],
  );
  const [first] = named;
  const agree = named.length >= (status.quorum ?? Number.POSITIVE_INFINITY);
  return agree && named.every((slot) => slot === first) ? first : null;
}

const beganBy = {
  genesis: () => "led from the beginning",
  "no-confidence": ({ voters }) =>
    voters.length === 0 ? "voted in" : `voted in by ${slotList(voters)}`,
  "hand-over": (_, before) =>
    before === undefined ? "named by the one before" : `named by slot ${before.leader}`,
  "cold-start": () => "leads again after a full outage",
};

/** Newest first; members that came and went changed no leader. */
export function changesOfLeader({ mandates }) {
  return mandates.flatMap((one, at) => {
    const how = beganBy[one.reason]?.(one, mandates[at + 1]);
    return how === undefined ? [] : [{ ...one, how }];
  });
}

/** How members judge the one with this wallet, this node's own judgement first: `by` is a slot. */
export function verdictsOn(wallet, report, reports) {
  const others = [...reports.values()].filter(
    (one) => one !== null && one.status.node.wallet !== report.status.node.wallet,
  );
  return [report, ...others].flatMap(({ status, members }) => {
    const found = (members ?? []).find((member) => member.wallet === wallet);
    if (found === undefined || found.attestation === "self") return [];
    return [{ by: status.node.slot, attestation: found.attestation, attested: found.attested }];
  });
}

/**
 * @returns tells what one member says of its channel to another, of the channels that `/peers` has; undefined: it has
 * not said
 */
export function channelsBy({ status, peers }, reports) {
  const words = new Map([...reports].map(([wallet, one]) => [wallet, one?.peers]));
  words.set(status.node.wallet, peers);
  return (from, to) => words.get(from.wallet)?.find(({ wallet }) => wallet === to.wallet);
}

/** One sentence for each part that is away, at this node or at others: the longest outage speaks for all. */
function outages(own, reports) {
  const others = [...reports.values()].flatMap((one) => one?.status ?? []);
  const statuses = [own, ...others.filter(({ node }) => node.wallet !== own.node.wallet)];
  const all = statuses.flatMap(({ node, away = [] }) =>
    away.map((outage) => ({ ...outage, slot: node.slot })),
  );
  all.sort((a, b) => a.since.localeCompare(b.since));
  return [...Map.groupBy(all, ({ part }) => part).values()].map((same) => {
    const [{ part, since, affects, reason }] = same;
    const slots = same.flatMap(({ slot }) => slot ?? []);
    const where = slots.length === 0 ? "" : ` for ${slotList(slots)}`;
    return `the ${part} is away${where} since ${timeOf(Date.parse(since))}: ${affects} (${reason})`;
  });
}

/** Warnings for the operator, as sentences. */
export function concerns({ status, health, members }, reports = new Map()) {
  const refused = (members ?? []).filter(({ attestation }) => attestation === "refused");
  return [
    health.ok ? null : health.reason,
    ...outages(status, reports),
    status.chain.disagreeing.length === 0
      ? null
      : `RPC endpoints say otherwise than a quorum: ${status.chain.disagreeing.join(", ")}`,
    status.transactions === undefined ? null : `Transactions: ${status.transactions}`,
    status.attestation === undefined
      ? null
      : `The other members would not accept this node: ${status.attestation}`,
    ...refused.map(({ slot, attested }) => `Slot ${slot} is refused: ${attested.reason}`),
  ]
    .filter((one) => one !== null)
    .map((one) => one[0].toUpperCase() + one.slice(1));
}
