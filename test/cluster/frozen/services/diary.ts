/** A user's private service. The frozen clusters have rows of it, so its name and its table cannot change. */
import { service, table, z } from "../../../../node/src/framework/service.ts";

const page = z.object({ text: z.string() });

export default service("diary", { pages: table(page, { private: true }) })
  .command("PUT /diary/:id", { body: page }, ({ pages, params, body }) => {
    pages.set(params.id, body);
    return { count: pages.size };
  })
  .query("GET /diary", ({ pages }) => Object.fromEntries(pages.entries()));
