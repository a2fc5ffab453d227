/** The optional services in the node's summary. */
import { expect, test } from "vitest";
import { createApp } from "../../../node/src/http/app.ts";
import { loadBuiltIn, noExternalSystems, summaries } from "../../../node/src/services/load.ts";
import { fixture } from "../http/fixture.ts";

test("the dashboard has each service's statistics, or the reason why they are unavailable", async () => {
  const services = await loadBuiltIn(noExternalSystems, ["benchmark"]);
  const app = createApp({ ...fixture(), services, summaries, servicesOff: ["benchmark"] });
  await app.request("/increment", { method: "POST" });
  const body = await (await app.request("/api/dashboard/stats")).json();
  expect(body).toMatchObject({
    status: { role: "leader" },
    services: { counter: { value: 1 }, deployments: { total: 0 }, benchmark: null },
  });
  expect((body as { reasons: object }).reasons).toEqual({
    calls: expect.any(String),
    benchmark: "the service is not enabled on this node",
    privacy: "no service here serves anything itself",
  });
  expect(await (await app.request("/api/v1/benchmark")).text()).toContain(
    "SERVICES_OFF or the core image disables benchmark",
  );
});
