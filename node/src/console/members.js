/** The table of members: each one's role, its own report, its entry on the contract, and its attestation. */
import { h, keepList, setAttribute, setText } from "./dom.js";
import { isHeard, isInTouch, verdictsOn } from "./facts.js";
import { ago, count, linkOf, placeOf, slotList, slotName } from "./format.js";

const columns = [
  "Member",
  "Role",
  "By the contract",
  "Says itself",
  "Heard",
  "Behind",
  "Attestation",
];

export function membersTable(reports) {
  const body = h("tbody", { role: "rowgroup" });
  const show = keepList(body, ({ wallet }) => wallet, memberRow);
  const heads = columns.map((name) => h("th", { scope: "col", role: "columnheader" }, name));
  const table = h(
    "table",
    { class: "members cards", role: "table", "aria-label": "Members" },
    h("thead", { role: "rowgroup" }, h("tr", { role: "row" }, ...heads)),
    body,
  );
  return {
    element: table,
    update(report) {
      const { members, contract } = report;
      show(
        (members ?? []).map((member) => ({
          member,
          contract,
          own: reports.get(member.wallet),
          verdicts: verdictsOn(member.wallet, report, reports),
          wallet: member.wallet,
        })),
      );
      table.hidden = members === null;
    },
  };
}

function memberRow({ member: { slot } }) {
  // ARIA roles are set explicitly: in a narrow window rows become cards, and some browsers then forget them.
  const cells = columns.slice(1).map((name) => h("td", { role: "cell", "data-name": name }));
  const [role, contract, own, lastHeardCell, lag, attestation] = cells;
  const link = h("a", { rel: "noreferrer" });
  const name = h(
    "th",
    { scope: "row", role: "rowheader" },
    h("strong", {}, slotName(slot)),
    " ",
    link,
  );
  const badge = h("span", { class: "badge" });
  role.append(badge);
  const proof = attestationCell(attestation);
  return {
    element: h("tr", { role: "row" }, name, ...cells),
    update({ member, contract: listed, own: report, verdicts }) {
      setAttribute(link, "href", linkOf(member.endpoint));
      setText(link, placeOf(member.endpoint));
      const [text, tone] = roleOf(member);
      setText(badge, text);
      setAttribute(badge, "data-tone", tone);
      setText(contract, standing(member, listed));
      setText(own, ownView(report));
      setText(lastHeardCell, heardOf(member));
      setText(lag, member.lagEntries === null ? "–" : count(member.lagEntries));
      proof(verdicts);
    },
  };
}

function roleOf(member) {
  const { role } = member;
  if (isInTouch(member)) return [role, role === "leader" ? "lead" : "good"];
  if (role === "pending") return ["waiting", "warn"];
  return isHeard(member) && role !== null ? [role, "warn"] : ["out of touch", "bad"];
}

function standing({ slot, role }, state) {
  if (role === "pending") return "waits to be admitted";
  if (state?.revoked.includes(slot)) return "revoked";
  if (state?.departing.includes(slot)) return "leaving";
  return state?.leader === slot ? "leader" : "member";
}

function ownView(own) {
  if (own === undefined) return "…";
  if (own === null) return "no answer";
  const { leader, term } = own.status;
  if (!own.health.ok) return "not in touch";
  return leader === null ? "no leader" : `slot ${leader.slot} leads, term ${term}`;
}

function heardOf({ attestation, lastHeardMs }) {
  if (attestation === "self") return "this node";
  return lastHeardMs === null ? "never" : ago(lastHeardMs);
}

/** The members' combined verdict, with details that the user can open. */
function attestationCell(cell) {
  const badge = h("span", { class: "badge" });
  const list = h("dl", { class: "evidence hash" });
  const why = h("p");
  cell.append(h("details", {}, h("summary", {}, badge), why, list));
  let shown = "";
  return (verdicts) => {
    const { tone, text, reason, attested } = sumUp(verdicts);
    setAttribute(badge, "data-tone", tone);
    setText(badge, text);
    setText(why, reason);
    const rows = attested === null ? [] : evidence(attested);
    if (rows.join() === shown) return;
    shown = rows.join();
    list.replaceChildren(
      ...rows.flatMap(([name, value]) => [h("dt", {}, name), h("dd", {}, value)]),
    );
  };
}

/** One refusal outweighs all others: the leader removes whom it refuses. */
function sumUp(verdicts) {
  const withVerdict = (kind) => verdicts.filter(({ attestation }) => attestation === kind);
  const by = (some) => slotList(some.map(({ by: slot }) => slot));
  const [refused, verified] = [withVerdict("refused"), withVerdict("verified")];
  if (refused.length > 0) {
    const reason = refused[0].attested.reason;
    return { tone: "bad", text: `refused by ${by(refused)}`, reason, attested: null };
  }
  if (verified.length > 0) {
    const [{ attested }] = verified;
    const reason = `Its quote holds for ${by(verified)}, checked ${ago(attested.agoMs)}.`;
    return { tone: "good", text: `verified, ${attested.tcbStatus}`, reason, attested };
  }
  return {
    tone: null,
    text: "not judged",
    reason: "Nobody here has judged a proof of it.",
    attested: null,
  };
}

function evidence({ composeHash, osImageHash, deviceId }) {
  return [
    ["Compose hash", composeHash],
    ["OS image", osImageHash ?? "none measured"],
    ["Device", deviceId],
  ];
}
