/** Services after a rollback under the same contract. */
import { expect, test } from "vitest";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { counter } from "../../../node/src/services/counter/index.ts";
import {
  authenticateCall,
  nonces,
  signatureFields,
  signCall,
} from "../../../node/src/services/signed.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

/** Each payment is known by its value. */
function createBank() {
  const bank = service("bank", { accounts: table(z.int(), { private: true }) });
  const pay = bank.effect("pay", z.string(), { mayGiveUp: "service" }, (value, { transact }) =>
    transact({ to: "0x", value, isRepeatable: value === "repeatable" }),
  );
  const later = bank.timer("later", z.string(), (c) => void c.run(pay, c.input));
  const deposit = bank.report("deposit", z.string(), (c) => void c.at(c.now, later, c.input));
  const options = { body: z.string() };
  bank
    .command("POST /now", options, (c) => c.run(pay, c.body))
    .command("POST /later", options, (c) => c.at(c.now + 1, later, c.body))
    .command("POST /give-up", options, (c) => c.giveUp(c.body));
  const cluster = inMemory([bank]);
  return {
    cluster,
    post: (path: string, body: string): string => cluster.call(`POST ${path}`, { body }).body,
    report: () => cluster.report(deposit, "event", cluster.cluster.members.slice(0, 1)),
    async listPaid() {
      await cluster.advance(60_000);
      await cluster.carryOutEffects();
      return cluster.transactions.map(({ value }) => value).sort();
    },
  };
}

test("a wallet that has sent nothing since the backup holds nothing", async () => {
  const { cluster, post, listPaid } = createBank();
  post("/now", "early");
  await listPaid();
  post("/now", "effect");
  post("/later", "timer");
  cluster.recover(cluster.backup());
  expect(await listPaid()).toEqual(["early", "effect", "timer"]);
});

test("all payments are held once the chain is ahead, also after a repeatable one and a further recovery", async () => {
  const { cluster, post, report, listPaid } = createBank();
  post("/now", "effect");
  post("/later", "timer");
  const backup = cluster.backup();
  report();
  await listPaid();
  cluster.recover(backup);
  report();
  post("/now", "repeatable");
  post("/later", "new timer");
  const paid = ["effect", "event", "repeatable", "timer"];
  expect(await listPaid()).toEqual(paid);
  cluster.recover(cluster.backup());
  expect(await listPaid()).toEqual(paid);
  expect(cluster.effects()).toHaveLength(4);
});

test("a payment from after the first recovery is held after the second, even if it is given up", async () => {
  const { cluster, post, listPaid } = createBank();
  cluster.recover(cluster.backup());
  const id = post("/now", "once");
  const backup = cluster.backup();
  await listPaid();
  cluster.recover(backup);
  post("/give-up", id);
  expect(await listPaid()).toEqual(["once"]);
  expect(cluster.effects()).toMatchObject([{ id }]);
});

test("a repeatable transaction is not held", async () => {
  const { cluster, post, listPaid } = createBank();
  post("/now", "repeatable");
  const backup = cluster.backup();
  await listPaid();
  cluster.recover(backup);
  expect(await listPaid()).toEqual(["repeatable", "repeatable"]);
});

test("a signed call from after the backup cannot be replayed, and its signer goes on", async () => {
  const route = "POST /sign";
  const options = { body: z.object(signatureFields) };
  const cluster = inMemory([
    service("names", { nonces }).command(route, options, authenticateCall),
  ]);
  const sign = (digit: string) =>
    signCall(`0x${digit.repeat(64)}`, cluster.cluster, { route, body: {}, nonce: cluster.now() });
  const send = (body: object) => cluster.call(route, { body }).status;
  send(sign("1"));
  const backup = cluster.backup();
  await cluster.advance(1);
  const lost = [sign("1"), sign("2")];
  expect(lost.map(send)).toEqual([200, 200]);
  cluster.recover(backup);
  expect(lost.map(send)).toEqual([409, 409]);
  await cluster.advance(1);
  expect([sign("1"), sign("2")].map(send)).toEqual([200, 200]);
});

test("commands, queries and effects see each recovery, although the hook fails", async () => {
  const seen: unknown[] = [];
  const vault = service("vault", { pins: table(z.string(), { private: true }) });
  const notify = vault.effect("notify", z.null(), async (_, c) => seen.push(c.recovery));
  vault
    .restored(() => expect.unreachable())
    .command("POST /guess", (c) => [seen.push(c.cluster.recovery), c.run(notify, null)])
    .query("GET /pin", (c) => seen.push(c.chain.recovery));
  const cluster = inMemory([vault], 7);
  const backup = cluster.backup();
  for (const expected of [undefined, { number: 1, timeMs: 7 }, { number: 2, timeMs: 7 }]) {
    cluster.call("POST /guess");
    cluster.call("GET /pin");
    await cluster.carryOutEffects();
    expect(seen.splice(0)).toEqual([expected, expected, expected]);
    expect(cluster.recover(backup)).toEqual([expect.stringContaining("could not adapt")]);
  }
});

test("the counter's index grows across two recoveries from one backup", () => {
  const cluster = inMemory([counter]);
  const backup = cluster.backup();
  for (const number of [1, 2]) {
    cluster.recover(backup);
    const { index } = cluster.call("POST /increment").body;
    expect(index).toBeGreaterThan(number * 1e12);
    expect(cluster.call("GET /counter").body).toMatchObject({ value: 1, index });
  }
});
