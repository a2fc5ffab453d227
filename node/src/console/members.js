/** The table of members: each one's role, its own report, its entry on the contract, and its attestation. */
import { summarizeAttestation } from "./attestation.js";
import { entriesBehind, isHealthy, isReachable } from "./clusterState.js";
import { h, setAttribute, setText, shortHash, syncList } from "./dom.js";
import { ago, count, hostOf, webUrl } from "./format.js";
import { memberName } from "./names.js";
import { request } from "./request.js";
import { tokenPicture } from "./tokenPicture.js";

/** @import { Measurements, Member, Report, Reports } from "../../browser/responses.ts" */
/** @import { Verdict } from "./attestation.js" */
/** @import { Component, Panel } from "./dom.js" */

/**
 * @typedef {{ member: Member, contract: Report["contract"], own: Report | null | undefined, verdict: Verdict, wallet: string, holder: string }} MemberRow
 * @typedef {{ tokens: { tokenId: string, holder: string }[], summary: string }} Holders
 */

/** The node has the holders in its cache, so asking again costs no request to the chain. */
const holdersRefreshMs = 30_000;

const columns = [
  "Member",
  "Token",
  "Holder",
  "Wallet",
  "Role",
  "On the contract",
  "Reported leader",
  "Last heard",
  "Entries behind",
  "Attestation",
];

/**
 * @param {Reports} reports
 * @returns {Panel}
 */
export function membersTable(reports) {
  const body = h("tbody", { role: "rowgroup" });
  /** @type {(rows: readonly MemberRow[]) => void} */
  const show = syncList(body, ({ wallet }) => wallet, memberRow);
  const heads = columns.map((name) => h("th", { scope: "col", role: "columnheader" }, name));
  const summary = h("caption", { class: "quiet" });
  const table = h(
    "table",
    { class: "members cards", role: "table", "aria-label": "Members" },
    summary,
    h("thead", { role: "rowgroup" }, h("tr", { role: "row" }, ...heads)),
    body,
  );
  /** @type {Holders | null} */
  let holders = null;
  let asked = { roster: "", timeMs: 0 };

  /** @param {string} roster */
  async function refreshHolders(roster) {
    if (roster === asked.roster && performance.now() < asked.timeMs + holdersRefreshMs) return;
    asked = { roster, timeMs: performance.now() };
    const response = await request("@cluster/holders")
      .then((found) => found.json())
      .catch(() => null);
    if (roster === asked.roster) holders = response?.holders ?? null;
  }

  return {
    element: table,
    update(report) {
      const { members, contract } = report;
      void refreshHolders(String(members?.map(({ wallet, role }) => [wallet, role === "pending"])));
      setText(summary, holders?.summary ?? "");
      show(
        (members ?? []).map((member) => ({
          member,
          contract,
          own: member.attestation === "self" ? report : reports.get(member.wallet),
          verdict: summarizeAttestation(member.wallet, report, reports),
          wallet: member.wallet,
          holder: holders?.tokens.find(({ tokenId }) => tokenId === member.tokenId)?.holder ?? "",
        })),
      );
      table.hidden = members === null;
    },
  };
}

/**
 * @param {MemberRow} row
 * @returns {Component<MemberRow>}
 */
function memberRow({ member: { wallet } }) {
  // ARIA roles are set explicitly: in a narrow window rows become cards, and some browsers then forget them.
  const cells = columns.slice(1).map((name) => h("td", { role: "cell", "data-name": name }));
  const [token, holderCell, walletCell, role, contract, own, lastHeardCell, lag, attestation] =
    cells;
  const link = h("a", { rel: "noreferrer" });
  const name = h("strong");
  // In a narrow window a member takes one line, until the user expands it.
  const expand = h(
    "button",
    { type: "button", class: "expand", "aria-expanded": "false" },
    "Details",
  );
  expand.addEventListener("click", () =>
    setAttribute(expand, "aria-expanded", String(expand.ariaExpanded !== "true")),
  );
  const head = h("th", { scope: "row", role: "rowheader" }, name, " ", link, expand);
  const tokenId = h("span");
  const picture = tokenPicture();
  token.append(h("span", { class: "token-cell" }, picture.element, tokenId));
  const slot = h("p", { class: "quiet" });
  walletCell.append(shortHash(wallet, "", slot));
  /** @type {(holders: readonly string[]) => void} */
  const showHolder = syncList(holderCell, String, (holder) => ({
    element: holder === "" ? h("span", {}, "–") : shortHash(holder, ""),
    update: () => undefined,
  }));
  const badge = h("span", { class: "badge" });
  role.append(badge);
  const showVerdict = attestationCell(attestation);
  return {
    element: h("tr", { role: "row" }, head, ...cells),
    update({ member, contract: listed, own: report, verdict, holder }) {
      setText(name, member.name);
      const standing = contractStatus(member, listed);
      setText(tokenId, `#${member.tokenId}`);
      showHolder([holder]);
      void picture.update({ tokenId: member.tokenId, standing });
      setText(slot, member.role === "pending" ? "" : `Slot ${member.slot} on the contract`);
      setAttribute(link, "href", webUrl(member.endpoint));
      setText(link, hostOf(member.endpoint));
      const [text, tone] = roleBadge(member);
      setText(badge, text);
      setAttribute(badge, "data-tone", tone);
      setText(contract, standing);
      setText(own, describeReportedLeader(report));
      setText(lastHeardCell, describeLastHeard(member));
      setText(lag, member.lagEntries === null ? "–" : count(entriesBehind(member)));
      showVerdict(verdict);
    },
  };
}

/**
 * @param {Member} member
 * @returns {[string, string]}
 */
function roleBadge(member) {
  const { role } = member;
  if (role !== null && isHealthy(member)) return [role, role === "leader" ? "lead" : "good"];
  if (role === "pending") return ["waiting", "warn"];
  return isReachable(member) && role !== null ? [role, "warn"] : ["unreachable", "bad"];
}

/**
 * @param {Member} member
 * @param {Report["contract"]} state
 */
function contractStatus({ slot, role }, state) {
  if (role === "pending") return "waiting for admission";
  if (state?.revoked.includes(slot)) return "revoked";
  if (state?.departing.includes(slot)) return "leaving";
  return state?.leader === slot ? "leader" : "member";
}

/** @param {Report | null | undefined} own */
function describeReportedLeader(own) {
  if (own === undefined) return "…";
  if (own === null) return "no response";
  const { leader, term } = own.status;
  return leader === null || !own.health.ok ? "none" : `${memberName(leader.wallet)}, term ${term}`;
}

/** @param {Member} member */
function describeLastHeard({ attestation, lastHeardMs }) {
  if (attestation === "self") return "this node";
  return lastHeardMs === null ? "never" : ago(lastHeardMs);
}

/**
 * The members' combined verdict, with details that the user can open.
 *
 * @param {Element} cell
 * @returns {(verdict: Verdict) => void}
 */
function attestationCell(cell) {
  const badge = h("span", { class: "badge" });
  const list = h("dl", { class: "evidence hash" });
  const reasonText = h("p");
  cell.append(h("details", {}, h("summary", {}, badge), reasonText, list));
  let displayedRows = "";
  return ({ tone, text, reason, attested }) => {
    setAttribute(badge, "data-tone", tone);
    setText(badge, text);
    setText(reasonText, reason);
    const rows = attested === null ? [] : evidence(attested);
    if (rows.join() === displayedRows) return;
    displayedRows = rows.join();
    list.replaceChildren(
      ...rows.flatMap(([name, value]) => [h("dt", {}, name), h("dd", {}, value)]),
    );
  };
}

/** @param {Measurements} measurements */
function evidence({ composeHash, osImageHash, deviceId }) {
  return [
    ["Compose hash", composeHash],
    ["OS image", osImageHash ?? "none measured"],
    ["Device", deviceId],
  ];
}
