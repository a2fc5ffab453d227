import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { computeComposeHash } from "../../../../scripts/release/composeHash.ts";
import {
  fetchMeasuredFile,
  fetchPermissionsState,
} from "../../../../scripts/verify/audit/askMembers.ts";
import { patienceMs } from "../../../support/patience.ts";
import { freePort } from "../../../support/processes.ts";

const file = '{"name": "Zürich"}\n';
const composeHash = `0x${computeComposeHash(Buffer.from(file))}` as const;

/** A member that gives this response to every request. */
async function startMember(status: number, body: string) {
  const server = createServer((_request, response) => response.writeHead(status).end(body));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return { name: "node1", endpoint: `http://127.0.0.1:${port}`, composeHash };
}

test.each([
  [200, file.trim(), "node1 serves another file than the one in its quote"],
  [403, "{}", "the file is private, because public_tcbinfo is false"],
])(
  "the file is unknown after the response %i %j, unless another member has it",
  async (status, body, unknown) => {
    const member = await startMember(status, body);
    expect(await fetchMeasuredFile([member], patienceMs)).toEqual({ unknown });
    expect(await fetchMeasuredFile([member, await startMember(200, file)], patienceMs)).toBe(file);
  },
);

test("permissions count as off if any member reports that, and as unknown if none responds", async () => {
  const on = await startMember(200, '{"header": {}, "enabled": true}');
  const off = await startMember(200, '{"header": {}}');
  const failing = await startMember(503, "{}");
  expect(await fetchPermissionsState([on, failing], patienceMs)).toBe(true);
  expect(await fetchPermissionsState([on, off], patienceMs)).toBe(false);
  expect(await fetchPermissionsState([failing], patienceMs)).toBeNull();
});

test("members that are down or busy supply neither the file nor the state of permissions", async () => {
  const busy = await startMember(503, file);
  const down = { ...busy, endpoint: `http://127.0.0.1:${await freePort()}` };
  expect(await fetchMeasuredFile([busy, down], patienceMs)).toEqual({
    unknown: expect.stringContaining("status 503"),
  });
  const others = [down, await startMember(200, "{}"), await startMember(503, '{"header": {}}')];
  expect(await fetchPermissionsState(others, patienceMs)).toBeNull();
});
