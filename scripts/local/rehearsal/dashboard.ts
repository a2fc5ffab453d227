/** Lists and deletes the simulated CVMs, as a provider's dashboard does, and takes the requests of `fault` and break-cloud.sh. */
import { Hono } from "hono";
import { describeError } from "../../lib/failure.ts";
import { breakCloud } from "./cloudFaults.ts";
import type { HostedCvm } from "./cvms.ts";
import { injectFault, type Simulation } from "./faults.ts";
import { faultOrderSchema, type ListedCvm } from "./running.ts";

export function createDashboard(simulation: Simulation): Hono {
  const { cvms, processes, network, gateway } = simulation;
  const describeCvm = (cvm: HostedCvm): ListedCvm => ({
    id: cvm.id,
    machine: cvm.machine,
    osImageHash: cvm.image.hash,
    url: `https://${cvm.instanceId}-8080s.${cvm.domain}:${gateway.port}`,
    pid: processes.findPid(cvm.processName),
    dataDir: cvm.dataDir,
    marks: [
      ...network.listLabels(cvm),
      ...(gateway.isDown(cvm.domain) ? [{ text: "gateway down", hampers: true }] : []),
    ],
  });
  return new Hono()
    .onError((error, { text }) => text(describeError(error), 400))
    .get("/", ({ json }) => json(cvms.all.map(describeCvm)))
    .put("/fault", async ({ req, text }) =>
      text(await injectFault(simulation, faultOrderSchema.parse(await req.json()))),
    )
    .put("/cloud", async ({ req, text }) => text(await breakCloud(simulation, await req.text())))
    .delete("/", async ({ text }) => {
      const lost = [...cvms.all];
      await Promise.all(lost.map(cvms.lose));
      return text(`Deleted ${lost.length} simulated CVMs and their disks.\n`);
    })
    .delete("/cvm", async ({ req, text }) => {
      const wanted = req.query("id") ?? "";
      const cvm = cvms.all.find(({ id, name }) => [id, name].includes(wanted));
      if (cvm === undefined) {
        const rows = cvms.all.map(({ id, name, machine }) => `  ${id}  ${name}  on ${machine}\n`);
        if (wanted === "") return text(`To delete a CVM, give its id or name:\n${rows.join("")}`);
        return text(`error: expected the id or the name of one CVM:\n${rows.join("")}`, 404);
      }
      await cvms.lose(cvm);
      return text(`Deleted the simulated CVM ${cvm.name} and its disk.\n`);
    });
}
