/** Several members in one process: reads, elections, removals and restarts. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { toPut } from "./request.ts";
import { createTestBed, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();

/** Several time limits are multiples of this one. A fast clock then reaches them. */
const impatient = { SUSPECT_AFTER_MS: "10000" };

type Three = readonly [TestNode, TestNode, TestNode];

/** The real channels. The protocol's messages from `heldSender` wait, but its responses arrive. */
function createSlowInbox() {
  const held: (() => void)[] = [];
  const inbox = {
    heldSender: null as string | null,
    readIndexCount: 0,
    release(): void {
      inbox.heldSender = null;
      for (const deliver of held.splice(0)) deliver();
    },
  };
  const openPeers: Adapters["openPeers"] = async ({ events, ...options }) => {
    const message: typeof events.message = (from, received) => {
      if (from.member === inbox.heldSender) held.push(() => events.message(from, received));
      else events.message(from, received);
    };
    const peers = await realAdapters.openPeers({ ...options, events: { ...events, message } });
    const request: typeof peers.request = async (...args) => {
      const response = await peers.request(...args);
      if (response.kind === "read-index") inbox.readIndexCount += 1;
      return response;
    };
    return { ...peers, request };
  };
  return { inbox, adapters: { openPeers } };
}

test("a linearizable read waits until a lagging member has applied the last write", async () => {
  const { inbox, adapters } = createSlowInbox();
  const { chain, serveAll } = createTestBed(simulator, 3);
  const [leader, , lagging] = (await serveAll({}, (nth) => (nth === 2 ? adapters : {}))) as Three;
  inbox.heldSender = chain.ledger().leader;
  await leader.request("POST /v3/kv/put", toPut("k", "new"));
  const read = (serializable: boolean) =>
    lagging.request("POST /v3/kv/range", { key: btoa("k"), serializable });
  const reading = read(false);
  await until(() => expect(inbox.readIndexCount).toBe(1));
  expect((await read(true)).body).not.toHaveProperty("kvs");
  inbox.release();
  expect((await reading).body).toMatchObject({ kvs: [toPut("k", "new")] });
});

test("SUSPECT_AFTER_MS, CHAIN_WAIT_MS: a silent leader is voted out, and with `forever` only through the chain", async () => {
  const inboxes = [0, 1, 2].map(createSlowInbox);
  const { chain, serveAll, setClockSpeed, stepClock } = createTestBed(simulator, 3);
  const variables = { ...impatient, CHAIN_WAIT_MS: "forever", HEARTBEAT_MS: "400" };
  const nodes = await serveAll(variables, (nth) => inboxes[nth]?.adapters ?? {});
  const { leader, mandate } = chain.ledger();
  const findNewestMandate = async () =>
    Math.max(
      ...(await Promise.all(
        nodes.map(async ({ status }) => (await status()).leader?.mandate ?? 0),
      )),
    );
  chain.isDown = true;
  for (const { inbox } of inboxes) inbox.heldSender = leader;
  const countSubmissions = () => chain.sent.filter((name) => name === "submitNoConfidence").length;
  // The clock advances in steps that are longer than the default wait, and shorter than the life of a vote.
  await until(() => {
    stepClock(1_000);
    expect(countSubmissions()).toBeGreaterThan(5);
  }, 60);
  expect(await findNewestMandate()).toBeLessThanOrEqual(mandate);
  chain.isDown = false;
  setClockSpeed(30);
  await until(() => expect(chain.ledger().mandate).toBeGreaterThan(mandate));
});

test("REMOVE_AFTER_MS: the others vote to remove a member that is unreachable for that long", async () => {
  const { chain, serveAll, setClockSpeed } = createTestBed(simulator, 3);
  // A consent expires after 15 heartbeats, and must last until the leader's next tick. However fast the clock runs, a tick
  // counts as a quarter of SUSPECT_AFTER_MS at most.
  const variables = { ...impatient, REMOVE_AFTER_MS: "10000", HEARTBEAT_MS: "200" };
  const [, , gone] = (await serveAll(variables)) as Three;
  await gone.stop();
  setClockSpeed(30);
  await until(() => expect(chain.sent).toContain("submitRemoval"));
});

test("COLD_START: a cold start waits for all members, unless a majority is enough", async () => {
  const { chain, start, serveAll, setClockSpeed } = createTestBed(simulator, 3);
  const nodes = await serveAll();
  // Otherwise the leader would hand over.
  for (const node of nodes.slice(1)) await node.stop();
  await until(async () =>
    expect((await nodes[0]?.request("GET /peers/stats"))?.body).toMatchObject({ connected: 0 }),
  );
  await nodes[0]?.stop();
  const restartTwo = (COLD_START: string) =>
    Promise.all([0, 1].map((instance) => start({ ...impatient, COLD_START }, { instance })));
  const waiting = await restartTwo("");
  await until(async () =>
    expect((await waiting[0]?.status())?.waitingFor).toMatch("a majority has restarted"),
  );
  expect(chain.sent).not.toContain("coldStart");
  for (const node of waiting) await node.stop();
  const restarted = await restartTwo("majority");
  setClockSpeed(50);
  for (const node of restarted) await node.waitUntilHealthy();
  expect(chain.sent).toContain("coldStart");
  await until(() => expect(chain.sent).toContain("announceBoot"));
});

test("a member restarts without the chain only from a stored view that fits it", async () => {
  const { chain, start, serve, serveAll, stepClock, setClockSpeed } = createTestBed(simulator, 3);
  const nodes = (await serveAll()) as Three;
  await nodes[2].stop();
  chain.isDown = true;
  const moved = await start({ CONTRACT_ADDRESS: `0x${"d0".repeat(20)}` }, { instance: 2 });
  const status = await until(async () => {
    const current = await moved.status();
    return current.waitingFor?.includes("stored view") || current.chain.id
      ? current
      : expect.fail();
  });
  expect(status.waitingFor).toContain("it belongs to the contract");
  await moved.stop();
  stepClock(100_000);
  setClockSpeed(1);
  const { stored, ageMs } = (await (await serve({}, { instance: 2 })).status()).chain;
  expect(stored).toBe(true);
  // A restart must not make the view any younger, or it would defeat MAX_CHAIN_LAG_MS.
  expect(ageMs).toBeGreaterThanOrEqual(100_000);
});

test("a leader that stops hands over, and after losing its disk serves no read before it has rejoined", async () => {
  // Made first, so that it is removed after the nodes have stopped.
  const emptyDisk = temporaryFolder();
  const { chain, start, serveAll } = createTestBed(simulator, 2);
  const [leader, follower] = (await serveAll()) as readonly [TestNode, TestNode];
  await leader.request("POST /increment");
  const stopping = leader.stop();
  await until(() => expect(chain.sent).toContain("handOver"));
  await stopping;
  await follower.stop();
  const { inbox, adapters } = createSlowInbox();
  inbox.heldSender = chain.ledger().leader;
  const restarted = await start({ DATA_DIR: emptyDisk }, { adapters });
  await until(async () => expect((await restarted.status()).role).toBe("recovering"));
  expect((await restarted.request("GET /counter?consistency=local")).status).toBe(503);
  // A cold start puts this boot into the contract, but that does not make it a boot that has lost nothing.
  await start({}, { instance: 1 });
  await until(() => expect(chain.ledger().coldMandate).toBeGreaterThan(0));
  await until(async () => expect((await restarted.status()).mandate).toBe(chain.ledger().mandate));
  await nextTurn();
  expect((await restarted.status()).role).toBe("recovering");
  expect(chain.sent).not.toContain("announceBoot");
});

test("a member whose step breaks an invariant stops before it writes, and rejoins from its disk", async () => {
  let hasBug = false;
  // The codec refuses a gap between entries, so this makes one behind it.
  const openPeers: Adapters["openPeers"] = ({ events, ...options }) => {
    const message: typeof events.message = (from, received) => {
      if (!hasBug || received.kind !== "append") return events.message(from, received);
      const entries = received.entries.map((entry) => ({ ...entry, index: entry.index + 1 }));
      events.message(from, { ...received, entries });
    };
    return realAdapters.openPeers({ ...options, events: { ...events, message } });
  };
  const { serve, serveAll } = createTestBed(simulator, 3);
  const [leader, other, faulty] = (await serveAll({}, (nth) =>
    nth === 2 ? { openPeers } : {},
  )) as Three;
  hasBug = true;
  expect((await leader.request("POST /v3/kv/put", toPut("k", "v"))).status).toBe(200);
  const why = expect.stringMatching(/^a consensus invariant is broken: the writes .* restart it/);
  await until(() => expect(faulty.halts).toEqual([{ exitCode: 70, why }]));
  expect([...leader.halts, ...other.halts]).toEqual([]);

  await faulty.stop();
  const restarted = await serve({}, { instance: 2 });
  const { body } = await restarted.request("POST /v3/kv/range", { key: btoa("k") });
  expect(body).toMatchObject({ kvs: [{ value: btoa("v") }] });
  expect(restarted.lines.filter(({ sentence }) => /damage/i.test(sentence))).toEqual([]);
});
