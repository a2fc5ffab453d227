/** Jobs that are decided but not paid yet. Anyone may take the proof to the contract. */

import { read } from "./api.js";
import { h, setText } from "./dom.js";
import { encodeText } from "./etcd.js";
import { abbreviate, amount } from "./format.js";
import { saveProof } from "./key.js";
import { liveTable } from "./table.js";

/** @import { Job, JobStats } from "../../browser/responses.ts" */
/** @import { Columns } from "./table.js" */

/** @typedef {{ jobs: readonly Job[], isCut: boolean }} Unsettled The oldest decided jobs whose rewards are still in the contract. */

/** @param {Job} job */
function describeOutcome({ status, worker, isHalved }) {
  if (status === "confirmed") return `pays ${abbreviate(worker ?? "")}`;
  return isHalved
    ? `pays half to ${abbreviate(worker ?? "")}, half to its creator`
    : "refunds its creator";
}

/** @param {string} clusterOptions select this cluster on the command line */
export function settlement(clusterOptions) {
  const command = h("pre", { class: "command" });
  const book = h("p", { class: "hash" });
  const statusLine = h("p", { class: "hash", role: "status" });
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
  const rest = h("p", { class: "quiet" }, "More jobs are waiting. These are the oldest.");
  const title = h("h2", { id: "settlement" }, "Settlement");
  const parts = [title, book, command, table.element, none, rest, statusLine];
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
    /**
     * @param {JobStats} stats
     * @param {Unsettled} unsettled
     */
    async load({ jobs }, { jobs: unsettled, isCut }) {
      element.hidden = jobs === 0;
      /** @type {Parameters<typeof describeContract>[0]} */
      const followed = await read("events/sources/jobbook").catch((error) => error);
      setText(book, describeContract(followed));
      const id = unsettled.at(0)?.id;
      setText(command, id ? `npx dstack-cluster job settle ${id} ${clusterOptions}` : "");
      table.show(unsettled);
      none.hidden = unsettled.length > 0;
      rest.hidden = !isCut;
    },
  };
}

/** @param {{ address?: string, status?: number, message?: string }} source */
function describeContract({ address, status, message }) {
  if (address === undefined && status !== 404)
    return `The paying contract cannot be shown: ${message}`;
  return address === undefined
    ? "This cluster follows no contract named jobbook, so jobs have no rewards."
    : `The contract ${address} pays when anyone submits the proof.`;
}
