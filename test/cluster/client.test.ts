/** The client on a real cluster: from Node.js while its leader dies, and from web pages. */
import { expect, test } from "vitest";
import { createClient } from "../../node/client/index.ts";
import type { counter } from "../../node/src/services/counter/index.ts";
import type { flags } from "../../node/src/services/flags/index.ts";
import { rosterOf, verifyProof, verifyReceipt } from "../../scripts/verify/receipts/library.ts";
import { noBrowser } from "../support/browser.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { openPage } from "./browser.ts";

const cluster = useCluster();

test("a command is applied once and returns its first response if the leader dies before responding", async () => {
  const leader = await leaderPosition(cluster);
  const before = await counterAt(leader).call("GET /counter");
  let lost: unknown = null;
  const fetchOnce: typeof fetch = async (url, init) => {
    const response = await fetch(url, init);
    if (lost !== null || init?.method !== "POST") return response;
    lost = await response.json();
    await cluster.kill(leader, "SIGKILL");
    throw new TypeError("the connection was cut off");
  };
  const client = createClient({ members: [getUrl(leader)], fetch: fetchOnce });
  const incremented = await client.service<typeof counter>().call("POST /increment");
  expect(incremented).toEqual(lost);
  expect(incremented.value).toBe(before.value + 1);
  const after = await client.service<typeof counter>().call("GET /counter");
  expect(after.value).toBe(incremented.value);
  await cluster.restart(leader);
  await cluster.waitUntilServing(60_000);
});

test("a watch delivers each change once and in order while its member is killed", async () => {
  const leader = await leaderPosition(cluster);
  const client = flagsAt(leader);
  const names = Array.from({ length: 60 }, (_, at) => `flag-${at}`);
  const watch = client.watch("GET /flags");
  await watch.next();
  const writing = (async () => {
    for (const [at, name] of names.entries()) {
      if (at === 20) await cluster.kill(leader, "SIGKILL");
      await client.call("PUT /flags/:name", { params: { name }, body: { on: true } });
    }
  })();
  const received: unknown[] = [];
  for await (const { rows, changes } of watch) {
    received.push(...changes.map(({ id, row }) => [id, row?.version]));
    if (rows.size === names.length) break;
  }
  await writing;
  // A flag that was set twice would have a higher version.
  expect(received).toEqual(names.map((name) => [name, 1]));
  await cluster.restart(leader);
  await cluster.waitUntilServing(60_000);
});

test("receipts and proofs verify against the contract's roster, and forged ones do not", async () => {
  const client = clientAt(0);
  const { index, value } = await client.service<typeof counter>().call("POST /increment");
  const { contract } = cluster.deployment;
  const roster = await rosterOf({ rpc: cluster.rpcUrl, contract });
  const receipt = await client.receipt(index);
  expect(await verifyReceipt(receipt, roster)).toMatchObject({ holds: true, entry: { index } });
  const forged = receipt.replace(`"index":${index}`, `"index":${index - 1}`);
  expect(await verifyReceipt(forged, roster)).toMatchObject({ holds: false });
  const key = "dstack-cluster/counter";
  const proof = { key: { text: key }, held: { value: { text: String(value) } } };
  const proven = await verifyProof(await client.proof(key), roster);
  expect(proven).toMatchObject({ holds: true, proof });
});

test("web pages of any origin can read and watch, and a member's own web pages can also write", async ({
  skip,
}) => {
  if (noBrowser !== null) return skip(noBrowser);
  const { page, origin } = await openPage();
  // As text, because the code in the page must do its own imports.
  const inPage = (calls: string) =>
    page.evaluate(`(async () => {
      const { createClient } = await import("${origin}/client/index.js");
      const client = createClient({ members: ["${getUrl(1)}"] }).service();
      ${calls}
    })()`);
  await page.goto(origin);
  const { value } = await counterAt(0).call("GET /counter");
  expect(await inPage('return client.call("GET /counter")')).toMatchObject({ value });
  await page.goto(`${getUrl(1)}/status`);
  expect(await inPage('return client.call("POST /increment")')).toMatchObject({ value: value + 1 });
  await page.goto(origin);
  const watching = inPage(`for await (const { rows } of client.watch("GET /flags"))
    if (rows.has("seen")) return rows.get("seen");`);
  const request = { params: { name: "seen" }, body: { on: true, percent: 5 } };
  const seen = await flagsAt(2).call("PUT /flags/:name", request);
  expect(await watching).toEqual(seen);
});

const getUrl = (position: number): string => cluster.nodes[position]?.url ?? "";
const clientAt = (position: number) => createClient({ members: [getUrl(position)] });
const counterAt = (position: number) => clientAt(position).service<typeof counter>();
const flagsAt = (position: number) => clientAt(position).service<typeof flags>();
