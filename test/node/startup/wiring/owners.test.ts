/** Whole nodes queue the calls of private services, record their protection, and report shares. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { toPut } from "./request.ts";
import { createTestBed, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const withVault = { SERVICES: join(import.meta.dirname, "../../../support/services/pinVault.ts") };

async function setShare({ request }: TestNode, owner: string, limit: number | null) {
  expect((await request("PUT /@cluster/shares", { owner, limit })).status).toBe(200);
}

test("a service that is added later is recorded without any call, and stays guarded without its code", async () => {
  const { serve } = createTestBed(simulator);
  const first = await serve();
  await first.stop();
  const second = await serve(withVault);
  await until(async () =>
    expect((await second.request("GET /log")).text.match(/"protection"/g)).toHaveLength(2),
  );
  await second.stop();
  const { request } = await serve();
  const put = await request("POST /v3/kv/put", toPut("dstack-cluster/pin-vault/settings/x"));
  expect(put.text).toContain("written by its service alone");
});

test("an owner at its share is named in the error, the log, the metrics and the health report", async () => {
  const owner = "services/pin-vault";
  const node = await createTestBed(simulator).serve(withVault);
  await setShare(node, owner, 100);
  const store = () => node.request("PUT /pins/ada", { pin: "1", secret: "s" });
  expect((await store()).status).toBe(204);
  expect((await store()).text).toContain(`${owner} has reached its share of 100 bytes`);
  await until(() => expect(JSON.stringify(node.lines)).toContain("nearly used up its share"));
  expect((await node.request("GET /metrics")).text).toContain(
    `dstack_cluster_store_share_bytes{owner="${owner}"}`,
  );
  expect((await node.request("GET /health?verbose")).body).toMatchObject({
    space: { isFull: false, nearlyFull: [{ owner, percent: 100 }] },
  });
});

test("a leader that is cut off does not check a guess, and every member's caller gets its response", async () => {
  let held: (() => void)[] | null = null;
  const openPeers: Adapters["openPeers"] = ({ events, ...options }) => {
    const message: typeof events.message = (...args) => {
      if (held === null) events.message(...args);
      else held.push(() => events.message(...args));
    };
    return realAdapters.openPeers({ ...options, events: { ...events, message } });
  };
  const nodes = await createTestBed(simulator, 3).serveAll(withVault, () => ({ openPeers }));
  const leader = nodes[0] ?? expect.unreachable();
  await setShare(leader, "clients", null);
  await leader.request("PUT /pins/ada", { pin: "9", secret: "s" });
  const countMissed = async () =>
    (await leader.request("GET /missed-pins?consistency=uncommitted")).body;
  const lastIndex = (await leader.status()).lastIndex ?? 0;
  const messages: (() => void)[] = [];
  held = messages;
  const guesses = nodes.map(({ request }) => request("POST /pins/ada/open", { pin: "1" }));
  await until(async () =>
    expect((await leader.status()).lastIndex).toBeGreaterThanOrEqual(lastIndex + 3),
  );
  expect(await countMissed()).toBe(0);
  held = null;
  for (const deliver of messages) deliver();
  const responses = (await Promise.all(guesses)).map(({ text }) => text.trim());
  expect(responses.sort()).toEqual([0, 1, 2].map((triesLeft) => JSON.stringify({ triesLeft })));
});
