/** The page: its views, and the stream that keeps them up to date. */

import { simulatedNote } from "./attestation.js";
import { escapeBidi } from "./bidi.js";
import { deployments } from "./deployments.js";
import { h, setAttribute, setText } from "./dom.js";
import { drills } from "./drills.js";
import { hostOf } from "./format.js";
import { governance } from "./governance.js";
import { headline } from "./headline.js";
import { leases } from "./leases.js";
import { market } from "./market.js";
import { pollMembers } from "./memberReports.js";
import { withNames } from "./names.js";
import { overview } from "./overview.js";
import { hasRoute } from "./routes.js";
import { services } from "./services.js";
import { endSession, sessionButton } from "./session.js";
import { store } from "./store.js";
import { follow } from "./stream.js";
import { users } from "./users.js";

/** @import { Report } from "../../browser/responses.ts" */
/** @import { View } from "./dom.js" */

/** @param {string} id */
const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
const main = byId("main");
/** @type {Report | null} */
let report = null;
let hasKnownMembers = false;
const reports = pollMembers(() => report?.members ?? []);
/** @type {Record<string, View>} */
const views = {
  overview: overview(reports),
  store: store(),
  leases: leases(),
  users: users(),
  jobs: market(),
  deployments: deployments(),
  governance: governance(),
  services: services(),
  drills: drills(),
};
/** Each has the name of its service. */
const optionalViews = ["jobs", "deployments", "governance"];
const source = byId("source");
const waiting = h("p", { class: "quiet" }, "Connecting…");

setAttribute(byId("simulated"), "title", simulatedNote);
sessionButton(byId("session"));
main.replaceChildren(waiting, ...Object.values(views).map(({ element }) => element));
addEventListener("hashchange", route);
addEventListener("tokenrejected", () => endSession({ hasExpired: true }));
byId("skip").addEventListener("click", skip);
follow({ onReport, onUnreachable });
route();
hideUnavailableViews().catch(() => undefined);

/**
 * @param {Report} newReport
 * @param {string} origin
 */
function onReport(newReport, origin) {
  // Reload, because the list of addresses that this page may connect to was fixed when it was served, and the node did
  // not know the members then.
  if (report !== null && !hasKnownMembers && newReport.members !== null) location.reload();
  hasKnownMembers ||= newReport.members !== null;
  report = withNames(newReport);
  byId("simulated").hidden = report.status.attestationRoot !== "other";
  waiting.hidden = true;
  const isHome = origin === location.origin;
  setAttribute(source, "class", isHome ? "source" : "source away");
  source.replaceChildren(...(isHome ? [hostOf(origin)] : failoverNotice(origin)));
  for (const view of Object.values(views)) view.update?.(report);
  announce(headline(report, reports).text);
}

/** @param {string} origin */
function failoverNotice(origin) {
  const link = h("a", { href: origin, rel: "noreferrer" }, hostOf(origin));
  return [`${location.host} is unreachable. Showing data from `, link];
}

function onUnreachable() {
  setAttribute(source, "class", "source away");
  setText(source, `${location.host} is unreachable`);
  if (report !== null) views.overview.showUnreachable?.();
  announce("No member is reachable");
}

/**
 * For screen readers: announces the headline when it changes, without numbers.
 *
 * @param {string} text
 */
function announce(text) {
  setText(byId("spoken"), text);
  document.title = `${escapeBidi(text)} · dstack-cluster`;
}

/** Hides the links to the views whose service this node does not run. */
async function hideUnavailableViews() {
  for (const link of byId("views").querySelectorAll("a")) {
    const name = link.hash.slice(1);
    if (!optionalViews.includes(name)) continue;
    link.hidden = !(await hasRoute(`/api/v1/${name}`));
  }
}

/** "#store/KEY" is the store with a key open. */
function route() {
  const [name, ...rest] = location.hash.slice(1).split("/");
  const activeView = Object.hasOwn(views, name) ? name : "overview";
  for (const [viewName, { element }] of Object.entries(views))
    element.hidden = viewName !== activeView;
  for (const link of byId("views").querySelectorAll("a")) {
    setAttribute(link, "aria-current", link.hash === `#${activeView}` ? "page" : null);
  }
  views[activeView].open?.(rest.join("/"));
}

/** @param {Event} event */
function skip(event) {
  event.preventDefault();
  main.focus();
}
