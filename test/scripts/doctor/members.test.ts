import { expect, test } from "vitest";
import { memberName } from "../../../scripts/deploymentState/deployment.ts";
import { checkClientEndpoint } from "../../../scripts/doctor/members.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

test("a member that responds with 503 has each of its reasons reported once", async () => {
  const waitingFor = `the contract to list the wallet 0x${"a1".repeat(20)}`;
  const detail = `the node is starting: it waits for ${waitingFor}`;
  const attestation = `others refuse it: device: expected one that the contract allows`;
  const endpoint = await serveHttp(({ url }, response) => {
    response.statusCode = url === "/health" ? 503 : 200;
    const problem = { type: "about:blank", title: "node.unhealthy", status: 503, detail };
    response.end(JSON.stringify(url === "/health" ? problem : { waitingFor, attestation }));
  });
  const diagnosis = await checkClientEndpoint({ name: "node3", member: { endpoint } }, patienceMs);
  expect(diagnosis).toMatchObject({
    check: "node3: clients",
    result: "ill",
    found: `${endpoint}/health: status 503, ${detail}; ${attestation}`,
  });
});

test("a member is named by its wallet in the deployment, not by its slot", () => {
  const members = { node1: `0x${"a1".repeat(20)}`, node3: `0x${"a3".repeat(20)}` } as const;
  expect(memberName(members, members.node3)).toBe("node3");
  expect(memberName(members, `0x${"a2".repeat(20)}`)).toBeNull();
});

test("a member whose leader is not recorded gets a warning with the reason", async () => {
  const unrecorded = { since: "2026-01-01T00:00:00.000Z", reason: "no block" };
  const endpoint = await serveHttp((_, response) => response.end(JSON.stringify({ unrecorded })));
  const diagnosis = await checkClientEndpoint({ name: "node3", member: { endpoint } }, patienceMs);
  expect(diagnosis.result).toBe("doubtful");
  expect(diagnosis.found).toContain(`on the chain since ${unrecorded.since} (no block)`);
});

test.each([
  ["0.6.0", "ill"],
  ["0.7.0", "well"],
  ["0.10.0", "well"],
])("a serving member of %s is %s", async (version, result) => {
  const status = JSON.stringify({ node: { version } });
  const endpoint = await serveHttp((_, response) => response.end(status));
  const diagnosis = await checkClientEndpoint({ name: "node3", member: { endpoint } }, patienceMs);
  expect(diagnosis.result).toBe(result);
});
