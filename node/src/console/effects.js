/** The services' failing effects and their wallets. Only root may read the details. */
import { get, isDenial } from "./api.js";
import { h, panel, setText } from "./dom.js";
import { arePermissionsOn } from "./etcd.js";
import { abbreviate, amount, count, duration, pluralize } from "./format.js";
import { onSession, userName } from "./session.js";
import { liveTable } from "./table.js";

/** @import { Effect, Effects, ServiceWallet } from "../../browser/responses.ts" */
/** @import { Panel } from "./dom.js" */
/** @import { Anchor, Columns } from "./table.js" */

/** @typedef {{ service: string, count: number, ageMs: number }} FailureGroup `ageMs` is the age of the oldest effect. */

const pendingShownMax = 5;

/** @type {Columns<Effect>} */
const effectColumns = {
  Effect: ({ service, name }) => `${service}: ${name}`,
  ID: ({ id }) => id,
  Age: ({ ageMs }) => duration(ageMs),
  Failures: ({ failures }) => count(failures),
  "Last error": ({ lastError }) => ({ text: lastError ?? "–", tone: "warn" }),
};

/** @type {Columns<ServiceWallet>} */
export const walletColumns = {
  Service: ({ service }) => service,
  Address: ({ address }) => address,
  Balance: ({ balance }) =>
    balance === null ? { text: "the chain does not respond", tone: "warn" } : amount(balance, null),
  Pending: { links: listPending },
};

/**
 * The user who was refused. Further requests would be refused too, until somebody signs in.
 *
 * @type {string | null}
 */
let deniedUser = null;
onSession(() => {
  deniedUser = null;
});

/** @returns {Promise<Effects | null>} null if the user may not read them */
async function fetchEffects() {
  const user = userName();
  if (user === null ? await arePermissionsOn() : user === deniedUser) return null;
  try {
    return await get("@cluster/effects");
  } catch (error) {
    if (!isDenial(error)) throw error;
    deniedUser = user;
    return null;
  }
}

/** The tables of the Services tab. */
export function effectTables() {
  const failing = liveTable({
    title: "Failing effects",
    columns: effectColumns,
    getKey: ({ service, id }) => `${service} ${id}`,
  });
  const wallets = liveTable({
    title: "Wallets",
    columns: walletColumns,
    getKey: ({ service }) => service,
  });
  const failingPanel = panel("Failing effects", failing.element);
  const walletPanel = panel("Wallets", wallets.element);
  const note = h("p", { class: "quiet ways" });
  failingPanel.hidden = true;
  walletPanel.hidden = true;

  /** @param {Effects | null} report */
  function show(report) {
    const effects = selectFailing(report);
    failing.show(effects);
    wallets.show(report?.wallets ?? []);
    failingPanel.hidden = failing.element.hidden;
    walletPanel.hidden = wallets.element.hidden;
    const state = effects.length === 0 ? "No effect is failing." : "";
    setText(note, report === null ? "Sign in as root to see failing effects and wallets." : state);
  }

  return {
    element: h("div", {}, note, failingPanel, walletPanel),
    async load() {
      try {
        show(await fetchEffects());
      } catch (error) {
        show(null);
        setText(note, "");
        throw error;
      }
    },
  };
}

/**
 * The overview's warning, with a link to the Services tab. It comes from the leader's report, which needs no login.
 *
 * @returns {Panel}
 */
export function effectWarning() {
  const link = h("a", { href: "#services" });
  const element = h("ul", { class: "failing", hidden: "" }, h("li", {}, link));
  return {
    element,
    update({ status, failingEffects }, reports) {
      const leaderReport = reports.get(status.leader?.wallet ?? "");
      const text = describeFailing(failingEffects ?? leaderReport?.failingEffects ?? []);
      setText(link, text);
      element.hidden = text === "";
    },
  };
}

/** @param {Effects | null} report */
const selectFailing = (report) => report?.effects.filter(({ failures }) => failures > 0) ?? [];

/** @param {readonly FailureGroup[]} failing */
export function describeFailing(failing) {
  if (failing.length === 0) return "";
  const names = [...new Set(failing.map(({ service }) => service))].join(", ");
  const oldest = duration(Math.max(...failing.map(({ ageMs }) => ageMs)));
  const total = failing.reduce((sum, group) => sum + group.count, 0);
  const age = total === 1 ? "is failing. It is" : "are failing. The oldest is";
  return `${pluralize(total, "effect")} of ${names} ${age} ${oldest} old.`;
}

/**
 * @param {ServiceWallet} wallet
 * @returns {Anchor[]}
 */
function listPending({ pending }) {
  if (pending.length === 0) return [{ text: "no transaction" }];
  const lines = pending.slice(0, pendingShownMax).map(({ nonce, hash, ageMs }) => ({
    text: `nonce ${nonce}, ${abbreviate(hash)}, for ${duration(ageMs)}`,
  }));
  const more = { text: `and ${count(pending.length - lines.length)} more` };
  return pending.length > lines.length ? [...lines, more] : lines;
}
