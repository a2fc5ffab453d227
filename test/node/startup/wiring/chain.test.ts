/** How a node reads the chain and pays there. The variables of the chain's adapter are tested on a real chain. */
import { afterAll, expect, test } from "vitest";
import { livePath } from "../../../../node/src/http/routes/live.ts";
import type { LiveReport } from "../../../../node/src/runtime/api/liveReport.ts";
import { realAdapters } from "../../../../node/src/startup/adapters.ts";
import { startAnvil } from "../../../support/anvil.ts";
import { deployMembership } from "../../../support/membership.ts";
import { serveHttp } from "../../../support/servers.ts";
import { createTestBed, until, useSimulator, type Variables } from "./testBed.ts";

const [simulator, anvil] = await Promise.all([useSimulator(), startAnvil()]);
afterAll(() => anvil.stop());

/** Starts the only member of a new contract. It has no token until `admit` is called. */
async function startOnAnvil(variables: Variables) {
  const membership = await deployMembership(anvil, { ...simulator, genesisSize: 1 });
  const node = await createTestBed(simulator).start(
    { RPC_URLS: anvil.url, CONTRACT_ADDRESS: membership.contract, ...variables },
    { adapters: { openChain: realAdapters.openChain } },
  );
  const wallet = await until(async () => (await node.status()).node.wallet ?? expect.fail());
  return { ...node, admit: () => membership.admit([wallet]) };
}

test("RPC_URLS, RPC_KEYS, RPC_QUORUM: a node waits until that many of its endpoints agree", async () => {
  const paths = new Set<string | undefined>();
  const failing = await serveHttp(({ url }, response) => {
    paths.add(url);
    response.writeHead(500).end();
  });
  const endpoints = { RPC_URLS: `${anvil.url},${failing}/{key}`, RPC_KEYS: "my-key" };
  const strict = await startOnAnvil(endpoints);
  await until(async () => expect((await strict.status()).waitingFor).toMatch(/^the chain: /));
  expect((await strict.status()).chain.id).toBeNull();
  expect([...paths]).toEqual(["/my-key"]);
  const trusting = await startOnAnvil({ ...endpoints, RPC_QUORUM: "1" });
  await until(async () => expect((await trusting.status()).chain.id).toBe(31_337));
});

test("RPC_PLAINTEXT: a node does not start with plain HTTP to another machine, unless it is allowed", async () => {
  // The fake chain calls no URL.
  const [{ start, serve }, RPC_URLS] = [createTestBed(simulator), "http://rpc.invalid"];
  await expect(start({ RPC_URLS })).rejects.toThrow("RPC_PLAINTEXT");
  await serve({ RPC_URLS, RPC_PLAINTEXT: "allowed" });
});

test("CONTRACT_ADDRESS, CONFIRMATIONS: a mandate of that contract is final after that many blocks", async () => {
  const node = await startOnAnvil({ CONFIRMATIONS: "3" });
  await node.admit();
  const readLive = async () => (await node.request(`GET ${livePath}`)).body as LiveReport;
  await until(async () => expect((await readLive()).status.mandate).toBe(1));
  expect((await readLive()).contract?.confirmed).toBe(false);
  await anvil.rpc("anvil_mine", [2]);
  await until(async () => expect((await readLive()).contract?.confirmed).toBe(true));
});

test("TRANSACTION_GWEI_MAX: the node offers no more than that for a transaction", async () => {
  const node = await startOnAnvil({ TRANSACTION_GWEI_MAX: "1000" });
  await node.admit();
  await until(async () =>
    expect((await node.status()).waitingFor).toMatch("less than block base fee"),
  );
});

test("TOKEN_ID: the node registers with that token, whichever one is assigned to it", async () => {
  const node = await createTestBed(simulator).serve({ TOKEN_ID: "77" });
  expect((await node.status()).node.tokenId).toBe("77");
});

test("MAX_CHAIN_LAG_MS: writes stop while the chain cannot be read, and only then", async () => {
  const { chain, serve, setClockSpeed } = createTestBed(simulator);
  const node = await serve({ MAX_CHAIN_LAG_MS: "2000", CHAIN_POLL_MS: "3600000" });
  const write = async () => (await node.request("POST /increment")).status;
  setClockSpeed(10);
  chain.isDown = true;
  await until(async () => expect(await write()).toBe(503));
  chain.isDown = false;
  await until(async () => expect(await write()).toBe(200));
});

test("CHAIN_POLL_MS: a calm node reads the contract that often", async () => {
  const { chain, serve, stepClock } = createTestBed(simulator);
  const node = await serve({ CHAIN_POLL_MS: "50" });
  // By default it would pause for half a second at least.
  for (let count = 0; count < 3; count += 1) {
    const block = Number(chain.mine().number);
    stepClock(60);
    await until(async () => expect((await node.status()).chain.block).toBe(block));
  }
});

test("ANCHOR_EVERY_MS, CHECKPOINT_EVERY, CHECKPOINT_MS: either limit causes a checkpoint, which is written to the chain", async () => {
  const never = { CHECKPOINT_EVERY: "1000000", CHECKPOINT_MS: "3600000" };
  for (const limit of [{ CHECKPOINT_EVERY: "1" }, { CHECKPOINT_MS: "100" }]) {
    const { chain, serve, setClockSpeed } = createTestBed(simulator);
    const node = await serve({ ...never, ...limit, ANCHOR_EVERY_MS: "1000" });
    await node.request("POST /increment");
    setClockSpeed(10);
    await until(() => expect(chain.sent).toContain("anchor"));
  }
});
