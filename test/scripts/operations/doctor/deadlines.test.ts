/** Each member is only its responses. `test/node/startup/wiring/deadlines.test.ts` has running nodes. */
import { expect, test } from "vitest";
import { checkChainGrace } from "../../../../scripts/operations/doctor/chainGrace.ts";
import { checkDeadlines } from "../../../../scripts/operations/doctor/deadlines.ts";
import { checkMembersWithoutChain } from "../../../../scripts/operations/doctor/members.ts";
import { patienceMs } from "../../../support/patience.ts";
import { serveHttp } from "../../../support/servers.ts";

const dayMs = 86_400_000;

async function serveMember(chain: object, peers: readonly object[] = []) {
  const endpoint = await serveHttp(({ url }, response) =>
    response.end(JSON.stringify(url === "/members" ? peers : { chain })),
  );
  return { name: "node1", member: { endpoint } };
}

test("doctor reports the rest of the hour of a member of 0.5.0, even without the chain", async () => {
  const { member } = await serveMember({ ageMs: 600_000, problem: "down" });
  const addresses = new Map([["node1", { url: member.endpoint, instanceId: "" }]]);
  expect(await checkMembersWithoutChain(addresses, patienceMs)).toMatchObject([
    { check: "node1: clients" },
    { result: "ill", found: expect.stringContaining("apps ends in 50 minutes") },
  ]);
});

test("doctor reports once that members of 0.5.0 have a peer that lacks Intel's updates", async () => {
  const member = await serveMember({ ageMs: 1 }, [
    { name: "node1" },
    { name: "node2", attested: { tcbStatus: "UpToDate" } },
    { name: "node3", attested: { tcbStatus: "OutOfDate" } },
  ]);
  expect(await checkDeadlines([member, member], patienceMs)).toMatchObject([
    { check: "node3: deadline", result: "doubtful" },
  ]);
});

test.for([
  [undefined, 0, /^upgrade the members, and run `deploy CHAIN_GRACE_MS=259200000`/],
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
