import { expect, test } from "vitest";
import { workers } from "../../../../node/src/optional/workers/index.ts";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import { ann, createMarket, creator, jobDescription } from "./market.ts";

const { deadline: _deadline, ...job } = jobDescription;
const path = "/api/v1/schedules/report";
const hourMs = 3_600_000;

function setUp() {
  const market = createMarket();
  const put = (overrides: object = {}, at = path) =>
    market.say(creator, `PUT ${at}`, { when: "every hour", job, ...overrides });
  const untilNext = () =>
    market.cluster.advance((market.get(path) as { nextMs: number }).nextMs - market.cluster.now());
  return { ...market, put, untilNext };
}

test("a schedule posts its job once per due time, across leader changes, until it is deleted", async () => {
  const { put, get, say, call, cluster, register, untilNext } = setUp();
  put();
  // Its first timer must not go off as well.
  const { nextMs } = put({ withinSeconds: 600 }).body;
  await untilNext();
  const first = { creator: signerAddress(creator), reward: "0", deadline: nextMs / 1_000 + 600 };
  expect(get("/api/v1/jobs")).toMatchObject([first]);
  register(ann);
  const { fence } = say(ann, "POST /api/v1/jobs/j1/claim").body;
  say(ann, "POST /api/v1/jobs/j1/complete", { fence, result: [], exitCode: 0 });
  cluster.killLeader();
  await untilNext();
  expect(get("/api/v1/schedules")).toMatchObject([
    { name: "report", runs: 2, skipped: 0, lastJob: "j2", nextMs: nextMs + 2 * hourMs },
  ]);
  say(creator, "POST /api/v1/jobs/j2/cancel");
  expect(call(`DELETE ${path}`).status).toBe(204);
  await cluster.advance(2 * hourMs);
  expect(get("/api/v1/jobs")).toHaveLength(2);
  expect(get(path)).toMatchObject({ code: "schedule.unknown" });
});

test("a scheduled run is skipped while the previous run has no result", async () => {
  const { put, get, untilNext } = setUp();
  put({ when: "every minute" });
  await untilNext();
  await untilNext();
  expect(get(path)).toMatchObject({ runs: 1, skipped: 1 });
});

test("a schedule that could never run is refused with the reason", () => {
  const { put, get } = setUp();
  expect(put({ when: "often" }).body.detail).toContain('such as "every night"');
  expect(put({ when: "0 0 30 2 *" }).body.detail).toContain("a day that exists");
  expect(put({ timeZone: "Mars/Olympus" }).body.detail).toContain("expected a time zone");
  expect(put({ job: { ...job, kind: "docker" } }).body.detail).toContain("an image for docker");
  expect(put({}, "/api/v1/schedules/Report").body.detail).toContain("lower-case");
  expect(get("/api/v1/schedules")).toEqual([]);
});

test("after the restore of a snapshot, which has no timers, jobs are placed, schedules run and workers expire", async () => {
  const { put, get, say, cluster, register, untilNext } = setUp();
  put();
  register(ann);
  say(creator, "POST /api/v1/jobs", jobDescription);
  cluster.restore({ from: "snapshot" });
  await cluster.advance(2_000);
  expect(get("/api/v1/jobs/j1")).toMatchObject({ status: "assigned" });
  await untilNext();
  expect(get(path)).toMatchObject({ runs: 1 });
  const { members } = cluster.cluster;
  const member = cluster.at(workers, members[0] ?? "", () => Promise.reject(new Error("no chain")));
  expect(member.read((tables) => tables.workers.get(signerAddress(ann))?.active)).not.toBe(true);
});
