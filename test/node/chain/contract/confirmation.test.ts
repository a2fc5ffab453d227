import { expect, test } from "vitest";
import {
  handOver,
  isHistoricalCall,
  mine,
  openRecordedChain,
  readConfirmation,
  rejectsHistoricalCalls,
  startTestProxy,
  startTestWorld,
  startWorldInMandate1,
} from "../confirmationHelpers.ts";

test("with three confirmations, a mandate is confirmed from its third block on", async () => {
  const world = await startWorldInMandate1();
  const { chain } = await openRecordedChain(world);
  const started = Number((await chain.read()).block.number);
  const seen = [await readConfirmation(chain)];
  for (const _ of [1, 2, 3]) {
    await mine(world);
    seen.push(await readConfirmation(chain));
  }
  expect(seen).toEqual([
    { mandate: 1, confirmed: false, number: started },
    { mandate: 1, confirmed: false, number: started + 1 },
    { mandate: 1, confirmed: true, number: started + 2 },
    { mandate: 1, confirmed: true, number: started + 3 },
  ]);
});

test("a node that starts late finds a mandate confirmed without waiting for new blocks", async () => {
  const world = await startWorldInMandate1();
  await mine(world, 2);
  expect((await (await openRecordedChain(world)).chain.read()).view.confirmed).toBe(true);
});

test("with one confirmation, every mandate is confirmed at once, without reading older blocks", async () => {
  const world = await startWorldInMandate1();
  const proxy = await startTestProxy(world);
  const { chain } = await openRecordedChain(world, { rpcUrls: [proxy.url], confirmations: 1 });

  expect((await chain.read()).view.confirmed).toBe(true);
  expect(proxy.calls.filter(isHistoricalCall)).toEqual([]);
});

test("no mandate is confirmed while the chain has fewer blocks than the required confirmations", async () => {
  const world = await startWorldInMandate1();
  const { chain, lines } = await openRecordedChain(world, { confirmations: 1_000 });
  expect((await chain.read()).view.confirmed).toBe(false);
  expect(lines).toEqual([]);
});

test("a confirmation check at a block before the contract's deployment confirms nothing and logs nothing", async () => {
  const world = await startWorldInMandate1();
  const blocks = Number((await (await openRecordedChain(world)).chain.read()).block.number);
  const { chain, lines } = await openRecordedChain(world, { confirmations: blocks + 1 });
  expect((await chain.read()).view.confirmed).toBe(false);
  expect(lines).toEqual([]);
});

test("a new mandate starts unconfirmed, even if the previous mandate was confirmed", async () => {
  const world = await startWorldInMandate1();
  const { chain } = await openRecordedChain(world);
  await mine(world, 2);
  expect((await chain.read()).view.confirmed).toBe(true);

  await handOver(world);
  expect(await readConfirmation(chain)).toMatchObject({ mandate: 2, confirmed: false });
  await mine(world, 2);
  expect(await readConfirmation(chain)).toMatchObject({ mandate: 2, confirmed: true });
});

test("a registration in mandate 1 leaves the mandate confirmed, because the roster is unchanged", async () => {
  const world = await startTestWorld({ nodes: 2, genesisSize: 1 });
  await world.register(0);
  await mine(world, 2);
  const { chain } = await openRecordedChain(world);
  expect((await chain.read()).view.confirmed).toBe(true);

  await world.register(1);
  const { view } = await chain.read();
  expect(view.pending).toHaveLength(1);
  expect(view.confirmed).toBe(true);
});

test("a confirmed mandate is not checked again, and an unconfirmed one is checked once per block", async () => {
  const world = await startWorldInMandate1();
  const proxy = await startTestProxy(world);
  const { chain } = await openRecordedChain(world, { rpcUrls: [proxy.url] });
  const countHistoricalCalls = () => proxy.calls.filter(isHistoricalCall).length;
  for (const _ of [1, 2, 3]) await Promise.all([chain.read(), chain.read()]);
  expect(countHistoricalCalls()).toBe(1);

  await mine(world);
  await chain.read();
  await mine(world);
  expect((await chain.read()).view.confirmed).toBe(true);
  expect(countHistoricalCalls()).toBe(3);
  for (const _ of [1, 2, 3]) {
    await mine(world);
    expect((await chain.read()).view.confirmed).toBe(true);
  }
  expect(countHistoricalCalls()).toBe(3);
});

test("reading the same block twice returns the same object, whether or not the mandate is confirmed", async () => {
  const world = await startWorldInMandate1();
  const { chain } = await openRecordedChain(world);
  expect(await chain.read()).toBe(await chain.read());
  await mine(world, 2);
  expect(await chain.read()).toBe(await chain.read());
});

test("a rollback to before a mandate's third block makes it unconfirmed again", async () => {
  const world = await startWorldInMandate1();
  const { chain } = await openRecordedChain(world);
  await mine(world, 2);
  expect(await readConfirmation(chain)).toMatchObject({ mandate: 1, confirmed: true });

  await world.anvil.rpc("anvil_rollback", [1]);
  expect(await readConfirmation(chain)).toMatchObject({ mandate: 1, confirmed: false });
});

test("a reorganisation that starts the same mandate later makes it unconfirmed, even at the same height", async () => {
  const world = await startWorldInMandate1();
  const { chain } = await openRecordedChain(world);
  const started = await chain.read();
  const hash = (
    await world.anvil.rpc<{ transactions: readonly string[] }>("eth_getBlockByNumber", [
      `0x${started.block.number.toString(16)}`,
      false,
    ])
  ).transactions[0];
  const raw = await world.anvil.rpc<string>("eth_getRawTransactionByHash", [hash]);
  await mine(world, 3);
  const before = await readConfirmation(chain);
  expect(before).toMatchObject({ mandate: 1, confirmed: true });

  // Four blocks are replaced by four empty ones. The registration is mined in a fifth.
  await world.anvil.rpc("anvil_reorg", [4, []]);
  await world.anvil.rpc("eth_sendRawTransaction", [raw]);
  // The node responds before it has mined that block.
  await expect
    .poll(() => readConfirmation(chain))
    .toEqual({
      mandate: 1,
      confirmed: false,
      number: before.number + 1,
    });
  expect((await chain.read()).view.roster.hash).toBe(started.view.roster.hash);
  await mine(world, 2);
  expect(await readConfirmation(chain)).toMatchObject({ mandate: 1, confirmed: true });
});

test("a mandate stays confirmed after a reorganisation that does not replace the block that started it", async () => {
  const world = await startWorldInMandate1();
  const { chain } = await openRecordedChain(world);
  await mine(world, 4);
  expect((await chain.read()).view.confirmed).toBe(true);
  const { block } = await chain.read();

  await world.anvil.rpc("anvil_reorg", [2, []]);
  const after = await chain.read();
  expect(after.block.hash).not.toBe(block.hash);
  expect(after.view.confirmed).toBe(true);
});

test("an RPC endpoint without historical state confirms no mandate, and is logged once", async () => {
  const world = await startWorldInMandate1();
  const proxy = await startTestProxy(world);
  proxy.tamper(rejectsHistoricalCalls);
  const { chain, lines } = await openRecordedChain(world, { rpcUrls: [proxy.url] });
  for (const _ of [1, 2, 3]) {
    await mine(world);
    expect((await chain.read()).view).toMatchObject({ mandate: 1, confirmed: false });
  }
  expect(lines).toEqual([
    {
      level: "warn",
      sentence: "the endpoint cannot read the contract's state at earlier blocks",
      fields: {
        endpoint: expect.stringMatching(/^rpc 1 /),
        reason: "missing trie node",
        confirmations: 3,
      },
    },
  ]);

  proxy.tamper((_, forward) => forward());
  await mine(world);
  expect((await chain.read()).view.confirmed).toBe(true);
});
