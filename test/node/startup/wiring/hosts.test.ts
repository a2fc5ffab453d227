/** What one member's host gets from that member's network and disk: docs/security/hosts-and-network.md. */
import { cpSync } from "node:fs";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { expect, test } from "vitest";
import { makeEntry } from "../../../../node/src/consensus/state/entry.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { freePort } from "../../../support/processes.ts";
import { listenLocally } from "../../../support/servers.ts";
import { makeAppendWrite, openTestJournal } from "../../storage/sample.ts";
import { toPut } from "./request.ts";
import { createTestBed, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();

type Three = readonly [TestNode, TestNode, TestNode];

test("hosts that record all traffic between members find no key and no value", async () => {
  const { start } = createTestBed(simulator, 2);
  const recorded: Buffer[] = [];
  const nodes: TestNode[] = [];
  for (const instance of [0, 1]) {
    const port = await freePort();
    const relay = createServer((incoming) => {
      const outgoing = connect(port, "127.0.0.1");
      for (const socket of [incoming, outgoing])
        socket.on("data", (bytes: Buffer) => recorded.push(bytes));
      pipeline(incoming, outgoing, incoming, () => undefined);
    });
    const PEER_ENDPOINT = `127.0.0.1:${await listenLocally(relay)}`;
    nodes.push(await start({ PEER_PORT: `${port}`, PEER_ENDPOINT }, { instance }));
  }
  for (const node of nodes) await node.waitUntilHealthy();
  recorded.length = 0;
  const mark = "a telltale text";
  const value = mark.repeat(10_000);
  for (const { request } of nodes)
    expect((await request("POST /v3/kv/put", toPut(mark, value))).status).toBe(200);
  const traffic = Buffer.concat(recorded);
  expect(traffic.length).toBeGreaterThan(2 * value.length);
  expect([mark, btoa(mark)].filter((text) => traffic.includes(text))).toEqual([]);
});

test("one host's old disk undoes no write in a cold start, and serves only uncommitted reads until then", async () => {
  const { start, serveAll } = createTestBed(simulator, 3);
  const nodes = (await serveAll()) as Three;
  const [leader, , lagging] = nodes;
  await leader.request("POST /increment");
  await lagging.stop();
  // Only now is the write sure to be on the leader's own disk.
  await leader.request("POST /increment");
  const oldDisk = temporaryFolder();
  cpSync(leader.config.dataDir, oldDisk, { recursive: true, filter: isNoLock });
  await leader.request("POST /increment");
  await stopWithoutHandover(nodes);

  const rolledBack = await start({ DATA_DIR: oldDisk });
  await start({}, { instance: 2 });
  const read = (consistency: string) =>
    rolledBack.request(`GET /counter?consistency=${consistency}`);
  await until(async () =>
    expect((await rolledBack.status()).waitingFor).toMatch("a majority has restarted"),
  );
  expect((await read("local")).status).toBe(503);
  expect((await read("uncommitted")).body).toMatchObject({ value: 2 });

  await start({}, { instance: 1 });
  await rolledBack.waitUntilHealthy();
  expect((await read("linearizable")).body).toMatchObject({ value: 3 });
});

test("only the disk's encryption protects the log: an entry that is added to one disk wins a cold start", async () => {
  const { start, serveAll } = createTestBed(simulator, 3);
  const nodes = (await serveAll()) as Three;
  const [leader] = nodes;
  for (const value of ["replaced", "newest"])
    await leader.request("POST /v3/kv/put", toPut("k", value));
  await stopWithoutHandover(nodes);

  const { journal } = await openTestJournal(leader.config.dataDir);
  const { entries } = journal.recovered;
  const put = entries.find(({ bytes }) => Buffer.from(bytes).includes("replaced")) ?? expect.fail();
  const last = entries.at(-1) ?? expect.fail();
  const added = makeEntry({ ...last, index: last.index + 1 }, put.body, last.hash, sha256Chain);
  await journal.write([makeAppendWrite([added])]);
  await journal.close();

  for (const node of await Promise.all([0, 1, 2].map((instance) => start({}, { instance })))) {
    await node.waitUntilHealthy();
    const { body } = await node.request("POST /v3/kv/range", { key: btoa("k") });
    expect(body).toMatchObject({ kvs: [toPut("k", "replaced")] });
  }
});

test("nobody reads a member's log if root has no password", async () => {
  const node = await createTestBed(simulator).serve();
  for (const password of ["", "root"])
    expect((await node.request("POST /@cluster/logs", { password })).status).toBe(401);
});

/** The first node leads. */
async function stopWithoutHandover([leader, ...followers]: Three): Promise<void> {
  for (const node of followers) await node.stop();
  await until(async () =>
    expect((await leader.request("GET /peers/stats")).body).toMatchObject({ connected: 0 }),
  );
  await leader.stop();
}

function isNoLock(path: string): boolean {
  return !/\/lock[^/]*$/.test(path);
}
