/** Lists and deletes the simulated CVMs, as a user would in a provider's dashboard. */
import { Hono } from "hono";
import type { Cvms } from "./cvms.ts";
import type { ListedCvm } from "./running.ts";

export function createDashboard(cvms: Pick<Cvms, "all" | "lose">): Hono {
  return new Hono()
    .get("/", ({ json }) =>
      json(
        cvms.all.map(
          ({ id, machine, image }): ListedCvm => ({ id, machine, osImageHash: image.hash }),
        ),
      ),
    )
    .delete("/", async ({ text }) => {
      const lost = [...cvms.all];
      await Promise.all(lost.map(cvms.lose));
      return text(`Deleted ${lost.length} simulated CVMs and their disks.\n`);
    })
    .delete("/cvm", async ({ req, text }) => {
      const cvm = cvms.all.find(({ id, name }) => [id, name].includes(req.query("id") ?? ""));
      if (cvm === undefined) {
        const rows = cvms.all.map(({ id, name, machine }) => `  ${id}  ${name}  on ${machine}\n`);
        return text(`error: expected the id or the name of one CVM:\n${rows.join("")}`, 404);
      }
      await cvms.lose(cvm);
      return text(`Deleted the simulated CVM ${cvm.name} and its disk.\n`);
    });
}
