import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { afterEach, expect, test, vi } from "vitest";
import { RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import { reportBookVersions } from "../../../../node/src/optional/jobs/bookVersion.ts";
import { bookVersionReport, jobs } from "../../../../node/src/optional/jobs/index.ts";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import { sortedJson } from "../../../../node/src/services/typedCall.ts";
import {
  ann,
  annsAddress,
  bob,
  book,
  createCid,
  createMarket,
  creator,
  jobDescription,
  type Market,
} from "./market.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

const zeroAddress = `0x${"0".repeat(40)}`;
/** The job as the service `events` reads it from the contract's log. */
const funded = {
  id: "5",
  creator: signerAddress(creator),
  funding: `0x${"f1".repeat(32)}`,
  spec: {
    token: zeroAddress,
    reward: "1000000000000000000",
    deadline: "2000",
    reviewSeconds: 60,
    minReputation: 0,
    provider: annsAddress,
    inputCid: createCid("i"),
    descriptionHash: Hash.keccak256(Hex.fromString(sortedJson(jobDescription))),
  },
};
const settlementKey = `${book}/5/${funded.funding}`;

async function createClaimedJob(): Promise<Market & { readonly fence: number }> {
  const market = createMarket();
  for (const key of [ann, bob]) market.register(key);
  await market.tell("JobCreated", funded);
  expect(market.call("POST /api/v1/jobs/c5/description", jobDescription).status).toBe(200);
  const { fence } = market.say(ann, "POST /api/v1/jobs/c5/claim").body as { fence: number };
  return { ...market, fence };
}

test("a funded job waits for the description whose hash is on the chain", async () => {
  const market = createMarket();
  market.register(ann);
  await market.tell("JobCreated", funded);
  expect(market.get("/api/v1/jobs/5")).toMatchObject({ id: "c5" });
  expect(market.say(ann, "POST /api/v1/jobs/c5/claim").body).toMatchObject({ code: "job.unfit" });
  const other = { ...jobDescription, deadline: 2_001 };
  expect(market.call("POST /api/v1/jobs/c5/description", other).body).toMatchObject({
    code: "description.wrong",
  });
  const reordered = Object.fromEntries(Object.entries(jobDescription).reverse());
  expect(market.call("POST /api/v1/jobs/c5/description", reordered).status).toBe(200);
  market.register(bob);
  // The contract would not pay bob.
  expect(market.say(bob, "POST /api/v1/jobs/c5/claim").body).toMatchObject({ code: "job.unfit" });
  expect(market.say(ann, "POST /api/v1/jobs/c5/claim").body).toMatchObject({
    job: { inputs: [createCid("i")], reward: "1000000000000000000", token: null },
  });
});

test("the settlement row names the paid worker in the contract's format", async () => {
  const market = await createClaimedJob();
  const { say, fence } = market;
  say(ann, "POST /api/v1/jobs/c5/complete", { fence, result: [], exitCode: 0 });
  expect(market.settled()).toEqual({});
  // Too late: a worker has earned the reward.
  await market.tell("JobCancellationRequested", { id: "5" });
  say(creator, "POST /api/v1/jobs/c5/confirm", { quality: 10 });
  expect(market.settled()).toEqual({
    [settlementKey]: `{"outcome":"confirmed","worker":"${annsAddress}"}`,
  });
  expect(market.get(`/api/v1/workers/${annsAddress}`)).toMatchObject({
    reputation: 500,
    totalEarnings: { [zeroAddress]: "1000000000000000000" },
  });
});

test("a disputing creator pays half if no arbiter decides", async () => {
  const market = await createClaimedJob();
  const { say, fence, get } = market;
  say(ann, "POST /api/v1/jobs/c5/complete", { fence, result: [], exitCode: 0 });
  say(creator, "POST /api/v1/jobs/c5/dispute", { reason: "I have read it" });
  market.tellTime(1_000_000);
  await market.cluster.advance(60_000);
  expect(get("/api/v1/jobs/c5")).toMatchObject({ status: "failed", isHalved: true });
  expect(market.settled()).toEqual({
    [settlementKey]: `{"outcome":"halved","worker":"${annsAddress}"}`,
  });
  const half = { [zeroAddress]: "500000000000000000" };
  expect(get("/api/v1/jobs/stats/overview")).toMatchObject({ paid: half, refunded: half });
});

const endpoints = {
  "no version": () => Promise.reject(new RpcRefusal(3, "execution reverted", null)),
  "version 2": () => Promise.resolve(Hex.fromNumber(2, { size: 32 })),
  "no contract": () => Promise.resolve("0x"),
  "rate limit": () => Promise.reject(new RpcRefusal(429, "too many requests", null)),
};

test.for([
  ["refunded", ["no version", "no version", "version 2"]],
  ["halved", ["no version", "version 2", "version 2"]],
  ["halved", ["no version", "no contract", "rate limit"]],
] as const)(
  "an undecided dispute ends as %s if the members' endpoints show the job book with %j",
  async ([outcome, shown]) => {
    const market = await createClaimedJob();
    const { say, fence, cluster } = market;
    say(ann, "POST /api/v1/jobs/c5/complete", { fence, result: [], exitCode: 0 });
    say(creator, "POST /api/v1/jobs/c5/dispute", { reason: "I have read it" });
    await Promise.allSettled(
      shown.map((name, index) => {
        const member = cluster.at(jobs, cluster.cluster.members[index] ?? "", async (method) =>
          method === "eth_blockNumber" ? "0x1" : await endpoints[name](),
        );
        return reportBookVersions(member, bookVersionReport);
      }),
    );
    market.tellTime(1_000_000);
    await cluster.advance(60_000);
    expect(JSON.parse(market.settled()[settlementKey] ?? "")).toMatchObject({ outcome });
    expect(market.get("/api/v1/jobs/c5")).toMatchObject({ isHalved: outcome === "halved" });
  },
);

test("a cancellation on the chain refunds the creator and stops the worker", async () => {
  const market = await createClaimedJob();
  await market.tell("JobCancellationRequested", { id: "5" });
  expect(market.settled()).toEqual({ [settlementKey]: '{"outcome":"refunded"}' });
  const beat = market.say(ann, "POST /api/v1/jobs/c5/heartbeat", { fence: market.fence });
  expect(beat.body).toMatchObject({ wanted: "stop" });
});

test("a job whose funding was reverted continues once the same funding is included in the chain again", async () => {
  const market = await createClaimedJob();
  const { say, fence, get } = market;
  say(ann, "POST /api/v1/jobs/c5/complete", { fence, result: [], exitCode: 0 });
  const submitted = get("/api/v1/jobs/c5");
  await market.takeBack();
  expect(get("/api/v1/jobs/c5")).toMatchObject({ chain: { isTakenBack: true } });
  const money = () => get("/api/v1/jobs/stats/overview");
  expect(money()).toMatchObject({ escrowed: { [zeroAddress]: "0" } });
  await market.tell("JobCreated", funded);
  expect(money()).toMatchObject({ escrowed: { [zeroAddress]: funded.spec.reward } });
  expect(get("/api/v1/jobs/c5")).toEqual(submitted);
});

test("a job whose funding was reverted is not offered to any worker", async () => {
  const market = createMarket();
  market.register(ann);
  await market.tell("JobCreated", funded);
  market.call("POST /api/v1/jobs/c5/description", jobDescription);
  await market.takeBack();
  await market.cluster.advance(2_000);
  expect(market.get("/api/v1/jobs/c5")).toMatchObject({ status: "open" });
  expect(market.say(ann, "POST /api/v1/jobs/c5/claim").body).toMatchObject({ code: "job.unfit" });
});

test("a job's settlement does not apply to another job that replaces it on the chain", async () => {
  const market = await createClaimedJob();
  const { say, fence, get } = market;
  say(ann, "POST /api/v1/jobs/c5/complete", { fence, result: [], exitCode: 0, output: "42" });
  say(creator, "POST /api/v1/jobs/c5/confirm", { quality: 100 });
  await market.takeBack();
  const spec = { ...funded.spec, reward: "7" };
  const funding = `0x${"f2".repeat(32)}`;
  const other = { ...funded, creator: signerAddress(bob), funding, spec };
  await market.tell("JobCreated", other);
  expect(get("/api/v1/jobs/c5")).toMatchObject({
    status: "open",
    kind: null,
    creator: signerAddress(bob),
    reward: "7",
  });
  for (const part of ["", "/events", "/log"])
    expect(get(`/api/v1/jobs/05${part}`)).toEqual(get(`/api/v1/jobs/c5${part}`));
  expect(market.call("GET /api/v1/jobs/c5/output").status).toBe(404);
  expect(get("/api/v1/jobs")).toHaveLength(1);
  await market.tell("JobCancellationRequested", { id: "5" });
  expect(market.settled()).toEqual({
    [settlementKey]: `{"outcome":"confirmed","worker":"${annsAddress}"}`,
    [`${book}/5/${funding}`]: '{"outcome":"refunded"}',
  });
});

test("jobs of a new contract run even if earlier jobs had the same ids", async () => {
  const market = await createClaimedJob();
  const { say, fence, get } = market;
  const other = { ...funded, funding: `0x${"f2".repeat(32)}` };
  const otherBook = `0x${"b1".repeat(20)}`;
  // Its worker may still be paid.
  await market.tell("JobCreated", other, otherBook);
  expect(get("/api/v1/jobs/c5")).toMatchObject({ chain: { book }, status: "preparing" });
  say(ann, "POST /api/v1/jobs/c5/complete", { fence, result: [], exitCode: 0 });
  say(creator, "POST /api/v1/jobs/c5/confirm", { quality: 90 });
  await market.tell("JobCreated", other, otherBook);
  expect(get("/api/v1/jobs/c5")).toMatchObject({ chain: { book: otherBook }, status: "open" });
  expect(Object.keys(market.settled())).toEqual([settlementKey]);
});

// Outsiders make the contract emit many events. Then the chain reverts more than members store, and all is read again.
test("re-reading a contract restores which jobs are funded and paid", async () => {
  const market = await createClaimedJob();
  const { say, fence, get } = market;
  say(ann, "POST /api/v1/jobs/c5/complete", { fence, result: [], exitCode: 0 });
  say(creator, "POST /api/v1/jobs/c5/confirm", { quality: 90 });
  await market.tell("JobPaid", { id: "5", worker: annsAddress, token: zeroAddress, amount: "1" });
  await market.tell("JobCreated", funded);
  expect(get("/api/v1/jobs", { unsettled: "true" })).toHaveLength(1);
  const funding = `0x${"f2".repeat(32)}`;
  await market.tell("JobCreated", { ...funded, funding });
  expect(get("/api/v1/jobs/c5")).toMatchObject({ status: "open", chain: { funding } });
});

test("only the contract's last 10,000 events are kept, once every service has handled the older ones", async () => {
  const market = createMarket();
  const cancellation = ["JobCancellationRequested", { id: "1" }] as const;
  await market.tell(...cancellation);
  market.hold("workers", true);
  market.skipTo(10_000);
  await market.tell(...cancellation);
  expect(market.stored()).toEqual([10_001, 1]);
  market.hold("workers", false);
  await market.tell(...cancellation);
  expect(market.stored()).toEqual([10_002, 10_001]);
});

test("a decided job is unsettled until the contract reports the payment", async () => {
  const market = await createClaimedJob();
  const { say, fence, get } = market;
  const { reward } = funded.spec;
  const money = () => get("/api/v1/jobs/stats/overview");
  const unsettled = () => get("/api/v1/jobs", { unsettled: "true" });
  expect(money()).toMatchObject({ escrowed: { [zeroAddress]: reward }, paid: {}, refunded: {} });
  expect(unsettled()).toEqual([]);
  say(ann, "POST /api/v1/jobs/c5/complete", { fence, result: [], exitCode: 0 });
  say(creator, "POST /api/v1/jobs/c5/confirm", { quality: 90 });
  expect(money()).toMatchObject({
    escrowed: { [zeroAddress]: "0" },
    paid: { [zeroAddress]: reward },
  });
  expect(unsettled()).toMatchObject([{ id: "c5", chain: { closedIn: null } }]);
  await market.tell("JobPaid", {
    id: "5",
    worker: annsAddress,
    token: zeroAddress,
    amount: reward,
  });
  expect(unsettled()).toEqual([]);
  expect(get("/api/v1/jobs/c5")).toMatchObject({ chain: { closedIn: "0x00" } });
  await market.takeBack();
  expect(unsettled()).toHaveLength(1);
});

test("a job with a named provider is not replicated, and the provider loses no reputation at the deadline", async () => {
  const market = createMarket();
  market.register(ann);
  const description = { ...jobDescription, replication: 2 };
  const spec = {
    ...funded.spec,
    descriptionHash: Hash.keccak256(Hex.fromString(sortedJson(description))),
  };
  await market.tell("JobCreated", { ...funded, spec });
  market.call("POST /api/v1/jobs/c5/description", description);
  market.say(ann, "POST /api/v1/jobs/c5/claim");
  expect(market.get("/api/v1/jobs/c5")).toMatchObject({ replication: 1, status: "preparing" });
  market.tellTime(2_000);
  market.call("POST /api/v1/jobs/c5/expire");
  expect(market.get("/api/v1/jobs/c5")).toMatchObject({ status: "expired" });
  expect(market.get(`/api/v1/workers/${annsAddress}`)).toMatchObject({ reputation: 500 });
});

test("a refund is counted separately from reverted funding", async () => {
  const market = await createClaimedJob();
  await market.takeBack();
  const funding = `0x${"f2".repeat(32)}`;
  const spec = { ...funded.spec, reward: "7" };
  await market.tell("JobCreated", { ...funded, funding, spec });
  const none = { escrowed: { [zeroAddress]: "7" }, refunded: {} };
  expect(market.get("/api/v1/jobs/stats/overview")).toMatchObject(none);
  await market.tell("JobCancellationRequested", { id: "5" });
  expect(market.get("/api/v1/jobs/stats/overview")).toMatchObject({
    escrowed: { [zeroAddress]: "0" },
    refunded: { [zeroAddress]: "7" },
    paid: {},
  });
});

test("the overview shows the chain's native coin and only the first few other tokens", async () => {
  const market = createMarket();
  const fund = async (id: number, token: string) => {
    const spec = { ...funded.spec, token, reward: "7" };
    await market.tell("JobCreated", { ...funded, id: String(id), spec });
  };
  const tokens = Array.from({ length: 120 }, (_, at) => `0x${String(900 - at).padStart(40, "0")}`);
  for (const [at, token] of tokens.entries()) await fund(at, token);
  await fund(500, tokens[0] ?? "");
  await fund(501, tokens[119] ?? "");
  await fund(502, zeroAddress);
  const { escrowed } = market.get("/api/v1/jobs/stats/overview") as { escrowed: object };
  const listedTokens = tokens.slice(0, 99).map((token, at) => [token, at === 0 ? "14" : "7"]);
  expect(escrowed).toEqual(Object.fromEntries([[zeroAddress, "7"], ...listedTokens]));
});

test("unrelated or unreadable events do not block later ones", async () => {
  const warn = vi.spyOn(console, "warn").mockReturnValue();
  const market = createMarket();
  await market.tell("Claimed", { token: zeroAddress, account: annsAddress, amount: "1" });
  expect(warn).not.toHaveBeenCalled();
  await market.tell("JobCreated", { id: "4", creator: "?" });
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("skipped event 2, JobCreated"));
  await market.tell("JobCreated", funded);
  expect(market.get("/api/v1/jobs")).toMatchObject([{ id: "c5", status: "open" }]);
});
