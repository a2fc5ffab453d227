import { expect, test } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { loadBuiltIn, noExternalSystems, summaries } from "../../../../node/src/services/load.ts";
import { fixture, status } from "../fixture.ts";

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

test("/health gives the age of a stored view", async () => {
  const chain = { ...status.chain, stored: true, ageMs: 7_000 } as const;
  const app = createApp(fixture({ status: () => ({ ...status, chain }) }));
  const body = await (await app.request("/health")).json();
  expect(body).toMatchObject({ ok: true, storedView: { ageMs: 7_000 } });
});

test.each([
  [{ ok: true }, 200],
  [{ ok: false, reason: "no leader" }, 503],
] as const)(
  "with %j, /health names the unreachable dependencies, and gives details if verbose",
  async (health, code) => {
    const outage = { part: "database", since: "then", reason: "refused", affects: "no copy" };
    const part = { ...outage, ok: false, checked: "now" };
    const app = createApp(
      fixture({
        health: () => health,
        status: () => ({ ...status, away: [outage] }),
        dependencyStatuses: async () => [part],
      }),
    );
    const plain = await app.request("/health");
    expect([plain.status, await plain.json()]).toMatchObject([code, { away: ["database"] }]);
    expect(await (await app.request("/health?verbose")).json()).toMatchObject({
      parts: [part],
      services: expect.arrayContaining(["counter", "jobs", "reputation"]),
    });
  },
);
