/** Jobs that are decided but not paid yet. Anyone may take the proof to the contract. */

import { read } from "./api.js";
import { h, setText } from "./dom.js";
import { encodeText } from "./etcd.js";
import { abbreviate, amount } from "./format.js";
import { saveProof } from "./key.js";
import { liveTable } from "./table.js";

/** @import { Job, JobStats } from "../../browser/responses.ts" */
/** @import { Columns } from "./table.js" */

/** @param {Job} job */
function describeOutcome({ status, worker, isHalved }) {
  if (status === "confirmed") return `pays ${abbreviate(worker ?? "")}`;
  return isHalved
    ? `pays half to ${abbreviate(worker ?? "")}, half to its creator`
    : "refunds its creator";
}

export function settlement() {
  const book = h("p", { class: "hash" });
  const statusLine = h("p", { role: "status" });
  const table = liveTable({
    title: "To be settled",
    columns: /** @type {Columns<Job>} */ ({
      Job: ({ id }) => ({ text: id, href: `#jobs/${id}` }),
      Outcome: describeOutcome,
      Reward: ({ reward, token }) => amount(reward, token),
      Proof: { renderCell: ({ id }) => `Download proof of ${id}`, act: download },
    }),
    getKey: ({ id }) => id,
  });
  const none = h("p", { class: "quiet" }, "All decided jobs are settled.");
  const title = h("h2", { id: "settlement" }, "Settlement");
  const parts = [title, book, table.element, none, statusLine];
  const element = h("section", { "aria-labelledby": "settlement" }, ...parts);

  /** @param {Job} job */
  async function download({ chain }) {
    if (chain === null) return;
    setText(statusLine, "Waiting for members to sign…");
    const key = `dstack-cluster/jobs/settlements/${chain.book}/${chain.id}/${chain.funding}`;
    setText(statusLine, await saveProof(encodeText(key)));
  }

  return {
    element,
    /** @param {JobStats} stats */
    async load({ jobs }) {
      element.hidden = jobs === 0;
      /** @type {[Job[], Parameters<typeof describeContract>[0]]} */
      const [unsettled, followed] = await Promise.all([
        read("jobs?unsettled=true&consistency=local"),
        read("events/sources/jobbook").catch((error) => error),
      ]);
      setText(book, describeContract(followed));
      table.show(unsettled);
      none.hidden = unsettled.length > 0;
    },
  };
}

/** @param {{ address?: string, status?: number, message?: string }} source */
function describeContract({ address, status, message }) {
  if (address === undefined && status !== 404)
    return `The paying contract cannot be shown: ${message}`;
  return address === undefined
    ? "This cluster follows no contract named jobbook, so jobs have no rewards."
    : `The contract ${address} pays when anyone submits the proof: run dstack-cluster job settle.`;
}
