import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import { service, z } from "../../../../node/src/framework/service.ts";
import { jobTables } from "../../../../node/src/optional/jobs/tables.ts";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import { sortedJson } from "../../../../node/src/services/typedCall.ts";
import {
  ann,
  bob,
  createCid,
  createMarket,
  creator,
  jobDescription,
  type Market,
} from "./market.ts";

const [first, second] = [createCid("x"), createCid("y")];
const getJob = ({ get }: Market, id: string) => get(`/api/v1/jobs/${id}`) as object;

function submit({ say }: Market, id: string, result: object, key = ann) {
  const { fence } = say(key, `POST /api/v1/jobs/${id}/claim`).body as { fence: number };
  return say(key, `POST /api/v1/jobs/${id}/complete`, { fence, exitCode: 0, ...result });
}

const confirm = ({ say }: Market, id: string) =>
  say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality: 90 });

/** Reads and writes the tables directly. */
const direct = service("direct", jobTables)
  .query("GET /descriptions", (c) => Object.fromEntries(c.descriptions.entries()))
  .command("POST /forget-notes", { body: z.string() }, (c) => c.lookup.delete(`review/${c.body}`));

function marketWithAnn() {
  const market = createMarket(direct);
  market.register(ann);
  return market;
}

test("a job starts once all its predecessors are confirmed, and gets their files", async () => {
  const market = marketWithAnn();
  const [a, b] = [market.create(), market.create()];
  const id = market.create({ after: [a, b], inputs: [first] });
  submit(market, a, { result: [first, second], names: ["frames/1.bmp", "frames/2.bmp"] });
  submit(market, b, { result: [second] });
  confirm(market, a);
  market.say(creator, `PATCH /api/v1/jobs/${id}`, { priority: 7 });
  await market.cluster.advance(2_000);
  expect(getJob(market, id)).toMatchObject({ status: "open", isPostponed: true, after: [a, b] });
  expect(market.say(ann, `POST /api/v1/jobs/${id}/claim`).body.code).toBe("job.unfit");

  confirm(market, b);
  market.cluster.killLeader();
  await market.cluster.advance(2_000);
  expect(getJob(market, id)).toMatchObject({
    status: "assigned",
    isPostponed: false,
    priority: 7,
    inputs: [first, second],
    command: [first, second],
    namedInputs: [
      { path: "j1/frames/1.bmp", cid: first },
      { path: "j1/frames/2.bmp", cid: second },
      { path: `j2/${second}`, cid: second },
    ],
  });
});

test("a job with afterState submitted does not wait for the review", async () => {
  const market = marketWithAnn();
  const id = market.create({ after: [market.create()], afterState: "submitted" });
  submit(market, "j1", { result: [first] });
  await market.cluster.advance(2_000);
  expect(getJob(market, id)).toMatchObject({ status: "assigned", inputs: [first] });
});

test("all jobs that depend on a job that ends without a result are cancelled, with the reason", async () => {
  const market = marketWithAnn();
  const id = market.create({ after: [market.create({ after: [market.create()] })] });
  market.say(creator, "POST /api/v1/jobs/j1/cancel");
  await market.cluster.advance(3_000);
  const lastError = "it waited for j2, which ended as cancelled";
  expect(getJob(market, id)).toMatchObject({ status: "cancelled", lastError, isPostponed: false });
});

test("a job that would get too many input files is cancelled", async () => {
  const market = marketWithAnn();
  const id = market.create({ after: [market.create()], inputs: [second] });
  submit(market, "j1", { result: Array(256).fill(first) });
  await market.cluster.advance(2_000);
  expect(getJob(market, id)).toMatchObject({ lastError: expect.stringContaining("257 inputs") });
});

test("a job can depend only on earlier jobs of the same creator", () => {
  const market = marketWithAnn();
  const post = (key: string, overrides: object) =>
    market.say(key, "POST /api/v1/jobs", { ...jobDescription, ...overrides }).body.code;
  market.create();
  expect(post(bob, { after: ["j1"] })).toBe("after.unknown");
  expect(post(creator, { after: ["j2"] })).toBe("after.unknown");
  expect(post(creator, { notBefore: jobDescription.deadline })).toBe("job.tooLate");
});

test("a job starts at notBefore, and no earlier", async () => {
  const market = marketWithAnn();
  const notBefore = Math.ceil(market.cluster.now() / 1_000) + 20;
  const id = market.create({ notBefore, deadline: notBefore + 100 });
  await market.cluster.advance(19_000);
  expect(getJob(market, id)).toMatchObject({ status: "open", isPostponed: true });
  await market.cluster.advance(3_000);
  expect(getJob(market, id)).toMatchObject({ status: "assigned" });
});

test("a job's description is stored only once the job may start, also if its mark for review is missing", async () => {
  const market = marketWithAnn();
  const stored = () => market.cluster.call("GET /descriptions").body as Record<string, object>;
  const id = market.create({ after: [market.create()] });
  await market.cluster.advance(1_000);
  expect(Object.keys(stored())).toEqual(["j1"]);
  submit(market, "j1", { result: [first] });
  confirm(market, "j1");
  expect(market.cluster.call("POST /forget-notes", { body: id }).body).toBe(true);
  await market.cluster.advance(1_000);
  const released =
    "command deadline env inputs kind minReputation module priority provider replication requirements reviewSeconds tier";
  expect(Object.keys(stored()[id] ?? {}).sort()).toEqual(released.split(" "));
});

async function fund(market: Market, id: string, description: object, funding = id) {
  const zeroAddress = `0x${"0".repeat(40)}`;
  const descriptionHash = Hash.keccak256(Hex.fromString(sortedJson(description)));
  const terms = { token: zeroAddress, provider: zeroAddress, reward: "7", deadline: "2000" };
  const spec = { ...terms, reviewSeconds: 60, minReputation: 0, inputCid: "", descriptionHash };
  const by = signerAddress(creator);
  await market.tell("JobCreated", { id, creator: by, funding: `0x${funding.repeat(64)}`, spec });
  return market.call(`POST /api/v1/jobs/c${id}/description`, description);
}

test("a funded job is refunded if the chain replaces the job that it depends on", async () => {
  const market = marketWithAnn();
  await fund(market, "1", jobDescription);
  expect((await fund(market, "2", { ...jobDescription, after: ["c1"] })).status).toBe(200);
  await fund(market, "1", jobDescription, "f");
  await market.cluster.advance(2_000);
  const lastError = "it waited for c1, whose funding the chain took back";
  expect(getJob(market, "c2")).toMatchObject({ status: "cancelled", lastError });
  expect(Object.values(market.settled())).toEqual(['{"outcome":"refunded"}']);
});

test.each([
  [["../a", "b"]],
  [["/etc/a", "b"]],
  [["a\\b", "b"]],
  [["a\u001b[2J", "b"]],
  [["a", "a"]],
  [["a", "a/b"]],
  [["a"]],
])("a result's files cannot be named %j", (names) => {
  const market = marketWithAnn();
  const { body } = submit(market, market.create(), { result: [first, second], names });
  expect(body).toMatchObject({ code: "request.invalid", detail: expect.stringContaining("names") });
});

test.each([
  [["a"], ["a"]],
  [["b"], null],
])(
  "with replication, result file names are kept only if the workers agree on them too: %j",
  (names, resultNames) => {
    const market = marketWithAnn();
    market.register(bob);
    const id = market.create({ replication: 2 });
    submit(market, id, { result: [first], names: ["a"] });
    const { body } = submit(market, id, { result: [first], names }, bob);
    expect(body).toMatchObject({ status: "submitted", resultNames });
  },
);
