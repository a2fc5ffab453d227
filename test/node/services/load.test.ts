import { expect, test } from "vitest";
import { protectServices } from "../../../node/src/framework/protection.ts";
import { loadAliases, loadBuiltIn, noExternalSystems } from "../../../node/src/services/load.ts";
import { services } from "../../../node/src/services/registry.ts";
import { isWithin } from "../../../node/src/store/bytes.ts";

const names = services.map(({ name }) => name);

test.each([...names.map((name) => [[name]]), [names]])(
  "clients cannot write a service's guarded keys even if %j is disabled",
  async (off) => {
    const left = await loadBuiltIn(noExternalSystems, off);
    expect(left.filter(({ name }) => off.includes(name))).toEqual([]);
    const guarded = protectServices(left).guarded;
    const open = protectServices(services).guarded.filter(
      ({ from }) => !guarded.some((keys) => isWithin(from, keys)),
    );
    expect(open).toEqual([]);
  },
);

test("a node has its own aliases, even if its services have none", async () => {
  const listRoutes = async (...on: readonly string[]) =>
    (await loadAliases(services.filter(({ name }) => on.includes(name)))).map(({ route }) => route);
  const own = ["GET /wallet-info", "GET /api/dashboard/stats", "GET /api/p2p/stats"];
  expect(await listRoutes("counter")).toEqual(own);
});
