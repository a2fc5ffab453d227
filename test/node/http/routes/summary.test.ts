import { expect, test } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { services } from "../../../../node/src/services/registry.ts";
import { fixture, status } from "../fixture.ts";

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
      services: expect.arrayContaining(services.map(({ name }) => name)),
    });
  },
);
