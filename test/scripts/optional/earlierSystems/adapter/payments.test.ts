/** A request is paid at most once, on a real chain. Each `start` is a new run of the adapter with the same records. */
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { RefusedError } from "../../../../../node/client/errors.ts";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
} from "../../../../../node/src/chain/endpoints/rpc.ts";
import { withBudget } from "../../../../../scripts/optional/earlierSystems/adapter/budget.ts";
import {
  findDefaultFolder,
  openPaymentRecords,
} from "../../../../../scripts/optional/earlierSystems/adapter/paymentRecords.ts";
import { createPayments } from "../../../../../scripts/optional/earlierSystems/adapter/payments.ts";
import { createRecordingAccount } from "../../../../../scripts/optional/earlierSystems/adapter/transactions.ts";
import { type Account, createAccount } from "../../../../../scripts/optional/jobs/account.ts";
import { type Anvil, startAnvil } from "../../../../support/anvil.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

let anvil: Anvil;
beforeAll(async () => {
  anvil = await startAnvil();
});
afterAll(() => anvil.stop());

const randomHex = (bytes: number) => `0x${randomBytes(bytes).toString("hex")}`;
const forever = new Promise<never>(() => undefined);

async function setUp() {
  const [key, payee, folder] = [randomHex(32), randomHex(20), join(temporaryFolder(), "records")];
  const chain = createRpcEndpoint(anvil.url, 0, 30_000);
  const owner = createAccount(key, chain);
  await anvil.rpc("anvil_setBalance", [owner.address, "0xde0b6b3a7640000"]);
  // A contract that accepts every call.
  await anvil.rpc("anvil_setCode", [payee, "0x00"]);
  const transfer = (account: Account) => account.send("pay", { to: payee, data: "0x", value: 1n });

  async function start({
    call = chain.call,
    budget = 10n ** 18n,
    stop = new AbortController(),
  } = {}) {
    const rpc = { ...chain, call };
    const account = withBudget(createRecordingAccount(key, rpc), budget, stop.signal);
    const [records, logged] = [await openPaymentRecords(folder), [] as string[]];
    const payments = createPayments({ account, rpc, records, log: (line) => logged.push(line) });
    const pay = async (paying: Account) => transfer(paying).then(() => ({ id: "c1" }));
    /** @returns the id, or the error's code and message */
    const post = (name: string, run = pay): Promise<string> =>
      payments.payOnce([name], run).then(
        ({ id }) => id,
        (error) => error.message,
      );
    return { post, finish: payments.finish, logged };
  }

  /** Posts with an adapter that stops for good when it is about to send its transaction, or has just sent it. */
  async function postAndDie(name: string, when: "before" | "after") {
    const death = Promise.withResolvers<string>();
    const call: Endpoint["call"] = async (method, params) => {
      if (method !== "eth_sendRawTransaction") return await chain.call(method, params);
      if (when === "after") await chain.call(method, params);
      death.resolve(`${params[0]}`);
      return await forever;
    };
    void (await start({ call })).post(name);
    return await death.promise;
  }

  const countPayments = async () => Number(await anvil.rpc("eth_getBalance", [payee, "latest"]));
  return { start, postAndDie, countPayments, transfer, owner, chain, folder };
}

test("a repeat is refused while the request is in flight, afterwards, and after a restart", async () => {
  const { start, countPayments } = await setUp();
  const { post } = await start();
  expect(await Promise.all([post("a"), post("a")])).toEqual([
    "c1",
    "job.exists: a is not paid again: it is being posted",
  ]);
  expect(await post("a")).toBe("job.exists: a is not paid again: it is the job c1");
  expect(await (await start()).post("a")).toBe("job.exists: a is not paid again: it is the job c1");
  expect(await countPayments()).toBe(1);
});

test("a request that fails before its transaction may be repeated, and one that fails after it may not", async () => {
  const { start, countPayments, transfer } = await setUp();
  const { post, logged } = await start();
  const fail = () => Promise.reject(new Error("no member"));
  expect(await post("a", fail)).toBe("funding.unsent: nothing was paid: no member");
  expect(await post("a", (account) => transfer(account).then(fail))).toBe("no member");
  expect(await post("a")).toMatch(/^job.exists: .* of the transaction 0x/);
  expect([await countPayments(), logged]).toEqual([1, ["a post may have been paid: no member"]]);
});

test("a transaction that a killed adapter left pending is not paid again, before or after it is mined", async () => {
  const { start, postAndDie, countPayments } = await setUp();
  await anvil.rpc("evm_setAutomine", [false]);
  onTestFinished(async () => void (await anvil.rpc("evm_setAutomine", [true])));
  await postAndDie("a", "after");
  const { post } = await start();
  expect(await post("a")).toMatch(/^job.exists: .* is not mined yet/);
  await anvil.rpc("evm_mine");
  expect(await post("a")).toMatch(/^job.exists: .* of the transaction 0x/);
  expect(await countPayments()).toBe(1);
});

test("a transaction that a killed adapter never sent is replaced, and can no longer be mined", async () => {
  const { start, postAndDie, countPayments } = await setUp();
  const unsent = await postAndDie("a", "before");
  expect(await (await start()).post("a")).toBe("c1");
  await anvil.rpc("eth_sendRawTransaction", [unsent]).catch(() => undefined);
  expect(await countPayments()).toBe(1);
});

test("a request is paid if another transaction has used the nonce of its first attempt", async () => {
  const { start, postAndDie, countPayments, owner } = await setUp();
  await postAndDie("a", "before");
  await owner.send("use the nonce", { to: owner.address, data: "0x" });
  expect(await (await start()).post("a")).toBe("c1");
  expect(await countPayments()).toBe(1);
});

test("a repeat is not sent if the first attempt reaches the chain after it was checked", async () => {
  const { start, postAndDie, countPayments, transfer } = await setUp();
  const delayed = await postAndDie("a", "before");
  const { post } = await start({ budget: 1n });
  const result = await post("a", async (account) => {
    await anvil.rpc("eth_sendRawTransaction", [delayed]);
    return await transfer(account).then(() => ({ id: "c2" }));
  });
  expect(result).toMatch(/^funding.unsent: .* may still be mined/);
  // The refused transaction has not used up the budget.
  expect(await post("b")).toBe("c1");
  expect(await countPayments()).toBe(2);
});

test("two adapters with the same records do not both pay", async () => {
  const { start, countPayments, transfer } = await setUp();
  const [first, second] = [await start(), await start()];
  const result = await second.post("a", async (account) => {
    await first.post("a");
    return await transfer(account).then(() => ({ id: "c2" }));
  });
  expect(result).toBe("job.exists: a is not paid again: another adapter is posting it");
  expect(await countPayments()).toBe(1);
});

test.for(["mined", "pending"])(
  "a request does not take an equal transaction of another adapter for its own, if that is %s",
  async (state) => {
    const { start, countPayments, chain } = await setUp();
    await anvil.rpc("evm_setAutomine", [state === "mined"]);
    onTestFinished(async () => void (await anvil.rpc("evm_setAutomine", [true])));
    const [signed, sent] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    // Both adapters sign with the same nonce, and then the first one sends first.
    const first = await start({
      call: (method, params) =>
        method === "eth_sendRawTransaction"
          ? chain.call(method, params).finally(sent.resolve)
          : chain.call(method, params),
    });
    const second = await start({
      async call(method, params) {
        if (method === "eth_sendRawTransaction") {
          signed.resolve();
          await sent.promise;
        }
        return await chain.call(method, params);
      },
    });
    const losing = second.post("b");
    await signed.promise;
    const winning = first.post("a");
    expect(await losing).toMatch(/^funding.unsent: nothing was paid: .*repeat the request$/);
    await anvil.rpc("evm_mine");
    await anvil.rpc("evm_setAutomine", [true]);
    expect([await winning, await countPayments(), second.logged]).toEqual(["c1", 1, []]);
    const { post } = await start();
    expect(await post("a")).toMatch(/^job.exists/);
    expect([await post("b"), await countPayments()]).toEqual(["c1", 2]);
  },
);

test("a request that a killed adapter never sent is not taken as paid by an equal later one", async () => {
  const { start, postAndDie, countPayments } = await setUp();
  await postAndDie("a", "before");
  const { post } = await start();
  expect([await post("b"), await post("a"), await countPayments()]).toEqual(["c1", "c1", 2]);
});

test("a repeated stake is named by its transaction, not by the adapter's address", async () => {
  const { start, transfer, owner } = await setUp();
  const { post } = await start();
  await post("a", (account) => transfer(account).then(() => ({ id: owner.address })));
  expect(await post("a")).toMatch(/of the transaction 0x[0-9a-f]{64}$/);
});

test("nothing is paid if the record cannot be written, or if the chain cannot say what was paid", async () => {
  const [unwritable, cutOff] = [await setUp(), await setUp()];
  const { post } = await unwritable.start();
  const result = await post("a", async (account) => {
    writeFileSync(unwritable.folder, "");
    return await unwritable.transfer(account).then(() => ({ id: "c1" }));
  });
  expect(result).toMatch(/^funding.unsent: nothing was paid: .*records/);
  expect(await unwritable.countPayments()).toBe(0);

  await cutOff.postAndDie("a", "after");
  const call: Endpoint["call"] = (method, params) =>
    /Receipt|ByHash/.test(method)
      ? Promise.reject(new Error("too many requests"))
      : cutOff.chain.call(method, params);
  expect(await (await cutOff.start({ call })).post("a")).toMatch(/^funding.unsent: .*too many/);
  expect(await cutOff.countPayments()).toBe(1);
});

test("stopping the adapter waits for a request that is already paid, and pays for no further one", async () => {
  const { start, transfer } = await setUp();
  const stop = new AbortController();
  const { post, finish } = await start({ stop });
  const [paid, finished] = [Promise.withResolvers<void>(), [] as string[]];
  const first = post("a", async (account) => {
    await transfer(account);
    stop.abort();
    paid.resolve();
    finished.push(await post("b"));
    return { id: "c1" };
  });
  await paid.promise;
  await finish();
  expect(finished).toEqual(["funding.unsent: nothing was paid: the adapter is stopping"]);
  expect(await first).toBe("c1");
});

test("records of format 1 are read, and a damaged one or one of a later format stops the adapter", async () => {
  const folder = temporaryFolder();
  const file = join(folder, `0x${"ab".repeat(32)}.json`);
  const text = `{"format":1,"hash":"0x${"ab".repeat(32)}","nonce":3,"what":"job","names":["chain_job_id 77"],"post":{"fingerprint":"cd","chainJobId":77,"description":{"kind":"docker","deadline":1900000000}},"signedMs":1,"result":"c1","isAnswered":true}`;
  writeFileSync(file, text);
  // A kill can leave such a file.
  writeFileSync(join(folder, ".0123456789ab.partial"), '{"form');
  expect((await openPaymentRecords(folder)).list()).toEqual([JSON.parse(text)]);
  for (const unreadable of [text.replace('"format":1', '"format":2'), text.slice(0, 99), ""]) {
    writeFileSync(file, unreadable);
    const refusal = `${file}: expected a payment record of format 1`;
    await expect(openPaymentRecords(folder)).rejects.toThrow(refusal);
  }
  expect(readdirSync(folder)).toHaveLength(2);
});

test("records are beside the key if its folder is writable, and stay where they are", async () => {
  const home = temporaryFolder();
  vi.stubEnv("XDG_STATE_HOME", home);
  onTestFinished(() => void vi.unstubAllEnvs());
  // A missing folder stands in for a read-only one, which root could write to.
  const key = join(home, "secrets", "a.key");
  const inStateHome = join(home, "dstack-cluster", "payments", "first");
  expect(await findDefaultFolder(key, "first")).toBe(inStateHome);
  for (const folder of [inStateHome, join(home, "secrets")]) mkdirSync(folder, { recursive: true });
  expect(await findDefaultFolder(key, "first")).toBe(inStateHome);
  expect(await findDefaultFolder(key, "second")).toBe(join(`${key}.payments`, "second"));
});

test("a transaction that was never sent is not charged for what the account spent meanwhile", async () => {
  const { owner, transfer } = await setUp();
  const problem = {
    status: 503,
    code: "funding.unsent",
    title: "No",
    outcome: "definite",
  } as const;
  const send = vi.fn(owner.send).mockImplementationOnce(async () => {
    await transfer(owner);
    throw new RefusedError(problem, { outcome: "definite", idempotencyKey: null });
  });
  const account = withBudget({ ...owner, send }, 1n);
  await expect(transfer(account)).rejects.toThrow(RefusedError);
  await expect(transfer(account)).resolves.toBeDefined();
});

test("a transaction that is replaced by a higher bid is paid once, also after a restart", async () => {
  const { start, countPayments, chain } = await setUp();
  const sent = new Set<unknown>();
  const { post } = await start({
    async call(method, params) {
      if (method === "eth_sendRawTransaction" && sent.add(params[0]).size === 1)
        throw new RpcRefusal(-32_000, "transaction underpriced", null);
      return await chain.call(method, params);
    },
  });
  expect(await post("a")).toBe("c1");
  expect(await (await start()).post("a")).toBe("job.exists: a is not paid again: it is the job c1");
  expect([sent.size, await countPayments()]).toEqual([2, 1]);
});
