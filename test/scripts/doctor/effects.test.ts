import { expect, test } from "vitest";
import { checkEffects } from "../../../scripts/doctor/effects.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

async function diagnose(health: object) {
  const endpoint = await serveHttp(
    (_request, response) => void response.end(JSON.stringify(health)),
  );
  return await checkEffects([{ name: "node2", member: { endpoint } }], patienceMs);
}

test.each([
  ["other", 300_000, "doubtful"],
  ["other", 300_001, "ill"],
  ["undeclared", 300_001, "ill"],
  ["unloaded", 300_001, "doubtful"],
  ["exception", 300_001, "doubtful"],
  ["due", 0, "ill"],
  ["stranded", 0, "ill"],
  ["left-behind", 0, "doubtful"],
])(
  "a service's failure with the reason %s and the age %i ms is %s",
  async (reason, ageMs, result) => {
    const serviceFailures = [{ service: "lots", what: "a part", reason, count: 1_000, ageMs }];
    expect(await diagnose({ serviceFailures, failingEffects: null })).toMatchObject([
      { check: "lots: a part", result },
    ]);
  },
);

test("only the leader reports that no effect is failing", async () => {
  expect(await diagnose({ serviceFailures: [], failingEffects: [] })).toMatchObject([
    { result: "well" },
  ]);
  expect(await diagnose({ serviceFailures: [], failingEffects: null })).toEqual([]);
});
