/** Each member is only its responses. `test/node/startup/wiring/deadlines.test.ts` has running nodes. */
import { expect, test } from "vitest";
import { checkChainGrace } from "../../../scripts/doctor/chainGrace.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

const dayMs = 86_400_000;

async function serveMember(chain: object) {
  const endpoint = await serveHttp((_, response) => response.end(JSON.stringify({ chain })));
  return { name: "node1", member: { endpoint } };
}

test.for([
  [3_600_000, 0, /^run `deploy CHAIN_GRACE_MS=259200000`/],
  [3 * dayMs, 2, /^$/],
  [3 * dayMs, 3, /=345600000`/],
  [3 * dayMs, 60, /=2592000000`/],
  [30 * dayMs, 60, /^$/],
] as const)(
  "doctor's advice for a grace period of %s ms and a delay of %i days",
  async ([graceMs, days, remedy]) => {
    const diagnoses = await checkChainGrace([await serveMember({ ageMs: 1, graceMs })], {
      delayMs: days * dayMs,
      formatCommand: (assignment) => `deploy ${assignment}`,
      timeoutMs: patienceMs,
    });
    expect(diagnoses[0]?.remedy ?? "").toMatch(remedy);
  },
);
