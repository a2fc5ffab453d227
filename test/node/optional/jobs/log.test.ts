import { expect, test } from "vitest";
import { ann, bob, createMarket } from "./market.ts";

function startJob(overrides: object = {}) {
  const market = createMarket();
  for (const key of [ann, bob]) market.register(key);
  const path = `/api/v1/jobs/${market.create(overrides)}`;
  const claim = (key: string) => {
    const { fence } = market.say(key, `POST ${path}/claim`).body as { fence: number };
    return (act: string, body: object = {}, by = key) =>
      market.say(by, `POST ${path}/${act}`, { fence, ...body });
  };
  const read = (query: object = {}) => market.get(`${path}/log`, query) as { text: string };
  return { market, claim, tell: claim(ann), read };
}

test("a job's output can be read from any offset, and a chunk that is sent twice is stored once", () => {
  const { market, tell, read } = startJob();
  // The pair of surrogates lies on two pages.
  const text = `${"a".repeat(4_095)}😀\n`;
  tell("log", { offset: 0, text });
  market.cluster.killLeader();
  tell("log", { offset: 0, text: `${text}more` });
  expect(read()).toEqual({
    status: "preparing",
    attempt: 1,
    from: 0,
    next: 4_102,
    text: `${text}more`,
  });
  expect(read({ from: "4098" }).text).toBe("more");
  expect(read({ from: "9999" }).text).toBe("");
  expect(tell("log", { offset: 5_000, text }).body.code).toBe("log.gap");
});

test("only the end of a log is kept, and a worker's writes are rate-limited", async () => {
  const { market, tell, read } = startJob();
  const send = (nth: number) =>
    tell("log", { offset: nth * 16_384, text: String(nth).repeat(16_384) }).status;
  expect([0, 1, 2, 3, 4].map(send)).toEqual([200, 200, 200, 200, 429]);
  await market.cluster.advance(1_000);
  expect(send(4)).toBe(200);
  const text = [1, 2, 3, 4].map((nth) => String(nth).repeat(16_384)).join("");
  expect(read()).toMatchObject({ from: 16_384, text });
});

test("a new attempt begins a new log, which only its worker writes", () => {
  const { claim, tell, read } = startJob();
  tell("log", { offset: 0, text: "first try" });
  expect(tell("log", { offset: 9, text: "!" }, bob).body.code).toBe("fence.old");
  tell("fail", { error: "broken" });
  claim(bob)("log", { offset: 0, text: "again" });
  expect(tell("log", { offset: 9, text: "!" }).body.code).toBe("fence.old");
  expect(read({ attempt: "1", from: "9" })).toMatchObject({ attempt: 2, from: 0, text: "again" });
});

test("a job's log is deleted ten minutes after the attempt ends", async () => {
  const { market, tell, read } = startJob();
  tell("log", { offset: 0, text: "done" });
  tell("complete", { result: [], exitCode: 0 });
  await market.cluster.advance(590_000);
  expect(read().text).toBe("done");
  await market.cluster.advance(80_000);
  expect(read().text).toBe("");
});

test("jobs with replication have no log, so workers cannot copy each other's output", () => {
  const { tell } = startJob({ replication: 2 });
  expect(tell("log", { offset: 0, text: "42" }).body.code).toBe("log.secret");
});
