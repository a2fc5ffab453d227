/** How the adapter checks a client's post, and which posts it takes for repeats. */
import { expect, test } from "vitest";
import { command } from "../../../../../scripts/optional/earlierSystems/adapter/cli.ts";
import {
  openPaymentRecords,
  type PaymentRecord,
} from "../../../../../scripts/optional/earlierSystems/adapter/paymentRecords.ts";
import type { Payment } from "../../../../../scripts/optional/earlierSystems/adapter/payments.ts";
import {
  createPosts,
  type Post,
} from "../../../../../scripts/optional/earlierSystems/adapter/posts.ts";
import {
  type Adapter,
  createPostHandler,
} from "../../../../../scripts/optional/earlierSystems/adapter/writes.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

const deadline = 1_900_000_000;

/** An adapter whose payments are recorded, and then interrupted before the response. */
async function start({ folder = temporaryFolder(), clusterAheadMs = 0 } = {}) {
  const posted: unknown[] = [];
  const time = new Date(Date.now() + clusterAheadMs).toISOString();
  const market = {
    address: "0xab",
    raw: async () => Buffer.from(JSON.stringify({ clock: { time, confirmed: true } })),
    signedCall: async (_route: string, body: unknown) => ({ id: `j${posted.push(body)}` }),
  };
  const records = await openPaymentRecords(folder);
  async function pay({ what, names, post, isEarlierAttempt }: Payment<{ id: string }>) {
    const known = await records.refresh();
    if (known.some((record) => isEarlierAttempt?.(record))) throw new Error("a repeat");
    const hash = `0x${`${known.length}`.padStart(64, "0")}`;
    const unfinished = { signedMs: 1, result: null, isAnswered: false };
    await records.save({ format: 1, hash, nonce: 0, what, names, post, ...unfinished });
    throw new Error("a new job");
  }
  const context = { jobContext: { market }, payments: { pay }, records };
  const posts = createPosts(context as unknown as Parameters<typeof createPosts>[0]);
  const handle = createPostHandler({
    ...context,
    posts,
    program: { image: "a" },
  } as unknown as Adapter);
  const post = (body: Record<string, unknown>, key?: string) =>
    handle(body, "", key).catch((error: Error) => error.message);
  return { post, posted, records, folder };
}

test.for([3_600_000, -3_600_000])(
  "a post without a deadline is refused if the cluster time is %i ms ahead of the adapter's clock",
  async (clusterAheadMs) => {
    const { post, posted, records } = await start({ clusterAheadMs });
    for (const reward of [0, 1])
      expect(await post({ reward })).toMatch(/^clock.wrong: .*correct the clock/);
    expect([posted, records.list()]).toEqual([[], []]);
    expect(await post({ deadline })).toMatchObject({ id: "j1" });
  },
);

test("a post without a reward is always a new job, as the help says", async () => {
  const { post } = await start();
  for (const id of ["j1", "j2"]) expect(await post({ chain_job_id: 7 }, "z")).toMatchObject({ id });
  let help = "";
  command()
    .configureOutput({ writeOut: (text) => (help += text) })
    .outputHelp();
  expect(help).toMatch(/without a reward pays nothing, and is always a new job/);
});

test.for([
  [{ reward: 1e18 }, "reward: expected a whole number of wei, written in digits"],
  [{ reward: "1e18" }, "reward: expected a whole number of wei, written in digits"],
  [{ reward: 1, asset_cid: "junk" }, "asset_cid: expected a CID"],
  [{ asset_cid_part1: "junk" }, "asset_cid_part1 and asset_cid_part2: expected a CID"],
] as const)("%j is refused under the client's name for the field", async ([body, message]) => {
  expect(await (await start()).post(body)).toContain(`request.invalid: ${message}`);
});

test("a post without names does not repeat one that another running adapter has begun", async () => {
  const first = await start();
  const second = await start({ folder: first.folder });
  expect(await first.post({ reward: 1 })).toBe("a new job");
  expect(await second.post({ reward: 1 })).toBe("a new job");
  expect(await first.post({ reward: 1 })).toBe("a repeat");
});

test("a post without names repeats one from before the start, until any adapter has answered that", async () => {
  const first = await start();
  await first.post({ reward: 1 });
  const second = await start({ folder: first.folder });
  expect(await second.post({ reward: 1 })).toBe("a repeat");
  const record = first.records.list()[0] as PaymentRecord;
  await first.records.save({ ...record, result: "c1", isAnswered: true });
  expect(await second.post({ reward: 1 })).toBe("a new job");
});

/** An adapter whose payments succeed, once `mine` has been called. */
async function startPaying() {
  // In memory, because the adapter saves its last record after it has responded, when the test may have ended.
  const saved = new Map<string, PaymentRecord>();
  const records = {
    list: () => [...saved.values()],
    save: async (record: PaymentRecord) => saved.set(record.hash, record),
    isForeign: () => false,
  };
  const [sent, mined] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const paid: string[] = [];
  async function pay({ what, names, post, isEarlierAttempt, repeat }: Payment<{ id: string }>) {
    const earlier = records.list().find((record) => isEarlierAttempt?.(record));
    if (earlier !== undefined) return await repeat?.(earlier, null);
    const id = `c${paid.length + 1}`;
    paid.push(id);
    sent.resolve();
    await mined.promise;
    const transaction = { hash: `0x${id.padStart(64, "0")}`, nonce: 0, signedMs: 1 };
    await records.save({
      format: 1,
      ...transaction,
      what,
      names,
      post,
      result: id,
      isAnswered: false,
    });
    return { id };
  }
  const market = { call: async (_route: string, { params }: { params: object }) => params };
  const context = { jobContext: { market }, payments: { pay }, records, log: () => undefined };
  const posts = createPosts(context as unknown as Parameters<typeof createPosts>[0]);
  const request = { description: { deadline }, reward: 1n, chainJobId: null, idempotencyKey: null };
  const post = (disconnected?: AbortSignal) => posts.post({ ...request, disconnected } as Post);
  return { post, paid, sent: sent.promise, mine: mined.resolve };
}

test.for(["before", "after"])(
  "a post without names whose client timed out is paid once if it is repeated %s it ends",
  async (when) => {
    const { post, paid, sent, mine } = await startPaying();
    const timeout = new AbortController();
    const abandoned = post(timeout.signal);
    await sent;
    timeout.abort();
    const repeated = when === "before" ? post() : abandoned.then(() => post());
    mine();
    expect([await repeated, paid]).toEqual([{ id: "c1" }, ["c1"]]);
    expect(await post()).toEqual({ id: "c2" });
  },
);

test("equal posts without names are separate jobs if their clients keep waiting", async () => {
  const { post, paid, mine } = await startPaying();
  const posted = Promise.all([post(), post(AbortSignal.abort()).catch(() => null), post()]);
  mine();
  expect(await posted).toEqual([{ id: "c1" }, null, { id: "c2" }]);
  expect(paid).toEqual(["c1", "c2"]);
});

test.for([false, true])(
  "a recorded job counts as paid unless its funding was reverted: %s",
  async (isTakenBack) => {
    const record = {
      hash: "0x01",
      result: "c1",
      post: { description: { deadline } },
    } as PaymentRecord;
    const job = { creator: "0xab", deadline, chain: { isTakenBack } };
    async function pay({ hasResult }: Payment<{ id: string }>): Promise<never> {
      throw new Error((await hasResult?.(record)) ? "paid" : "the chain decides");
    }
    const market = { address: "0xab", call: async () => job };
    const context = {
      jobContext: { market },
      payments: { pay },
      records: { list: () => [record] },
    };
    const { post } = createPosts(context as unknown as Parameters<typeof createPosts>[0]);
    const request = { description: { deadline }, reward: 1n, chainJobId: 7, idempotencyKey: null };
    await expect(post(request as Post)).rejects.toThrow(isTakenBack ? "the chain decides" : "paid");
  },
);
