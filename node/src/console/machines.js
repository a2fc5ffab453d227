/** The table of machines: what each member runs, and its free capacity. */
import { h } from "./dom.js";
import { cores, count } from "./format.js";
import { memberName } from "./names.js";
import { liveTable } from "./table.js";

/** @import { Deployment, Machine } from "../../browser/responses.ts" */
/** @import { Columns } from "./table.js" */

/**
 * @typedef {{ cpu: number, memoryMb: number }} Resources
 */

/** @type {Columns<Machine & { runs: string }>} */
const columns = {
  Member: ({ member }) => memberName(member),
  Deployments: ({ lost, runs }) => (lost ? "–" : runs || "nothing"),
  "Free capacity": ({ lost, sealed, capacity, used }) => {
    if (sealed) return "visible only to members";
    return lost || capacity === null ? "–" : describeFreeCapacity(capacity, used);
  },
  State: ({ lost, reason }) => {
    if (lost) return { text: "unreachable", tone: "bad" };
    return reason === null ? { text: "ready", tone: "good" } : { text: reason, tone: "warn" };
  },
};

/**
 * @param {Resources} capacity
 * @param {Resources} used
 */
function describeFreeCapacity(capacity, used) {
  const cpu = Math.max(0, capacity.cpu - used.cpu);
  const memoryMb = Math.max(0, capacity.memoryMb - used.memoryMb);
  const hundredths = Math.round(100 * cpu) / 100;
  return `${hundredths} of ${cores(capacity.cpu)}, ${count(memoryMb)} of ${count(capacity.memoryMb)} MiB`;
}

export function machineList() {
  const table = liveTable({ title: "Machines", columns, getKey: ({ member }) => member });
  const title = h("h2", { id: "machines" }, "Machines");
  return {
    element: h("section", { "aria-labelledby": "machines" }, title, table.element),
    /**
     * @param {readonly Machine[]} machines
     * @param {readonly Deployment[]} deployments
     */
    show(machines, deployments) {
      const replicas = deployments.flatMap((deployment) => deployment.replicas);
      /** @param {string} member */
      const listDeploymentsOn = (member) => {
        const memberReplicas = replicas.filter(
          (replica) => replica.member === member && replica.state !== "lost",
        );
        const names = Map.groupBy(memberReplicas, ({ deployment }) => deployment);
        return [...names].map(([name, all]) => (all.length > 1 ? `${all.length} × ${name}` : name));
      };
      table.show(
        machines.map((machine) => ({
          ...machine,
          runs: listDeploymentsOn(machine.member).join(", "),
        })),
      );
    },
  };
}
