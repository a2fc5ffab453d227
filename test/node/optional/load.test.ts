/** Which of the optional services' aliases a node has. */
import { expect, test } from "vitest";
import { service } from "../../../node/src/framework/service.ts";
import { loadAliases } from "../../../node/src/services/load.ts";
import { services } from "../../../node/src/services/registry.ts";

test("a user's service that replaces a built-in one gets its aliases", async () => {
  const aliases = await loadAliases([service("jobs", {})]);
  expect(aliases.map(({ route }) => route)).toContain("GET /api/jobs");
});

test("a node has the aliases of only the services that it runs", async () => {
  const listRoutes = async (...on: readonly string[]) =>
    (await loadAliases(services.filter(({ name }) => on.includes(name)))).map(({ route }) => route);
  expect(await listRoutes("workers")).toContain("GET /api/nodes");
  expect(await listRoutes("workers")).not.toContain("GET /api/jobs");
});
