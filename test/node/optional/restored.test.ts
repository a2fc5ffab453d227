/** The built-in services after a backup was restored into a cluster with other members. */
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { describe, expect, test } from "vitest";
import { type AnyService, service, table, z } from "../../../node/src/framework/service.ts";
import { content } from "../../../node/src/optional/content/index.ts";
import { governance } from "../../../node/src/optional/governance/index.ts";
import { createPrivacyService } from "../../../node/src/optional/privacy/index.ts";
import { createReputationService } from "../../../node/src/optional/reputation/index.ts";
import { computeCid } from "../../../node/src/services/cid.ts";
import { events, reports } from "../../../node/src/services/events/index.ts";
import { signCall, signerAddress } from "../../../node/src/services/signed.ts";
import { sortedJson } from "../../../node/src/services/typedCall.ts";
import { type InMemory, inMemory } from "../../../node/src/testing/inMemory.ts";
import { createFleet, image } from "./deployments/fleet.ts";
import { ann, annsAddress, book, createMarket, creator, jobDescription } from "./jobs/market.ts";

const zeroAddress = `0x${"0".repeat(40)}`;
const otherClusters = ["newContract", "newChain"] as const;
const allClusters = ["sameContract", ...otherClusters] as const;
const contractAt = (byte: string) => `0x${byte.repeat(20)}`;
const noRpc = () => Promise.reject(new Error("there is no chain"));

function follow(cluster: InMemory, name: string, address: string): void {
  const body = { address, events: ["event Paid()"], startBlock: 0 };
  const response = cluster.call("PUT /api/v1/events/sources/:name", { params: { name }, body });
  expect(response.status).toBe(200);
}

describe("the hook", () => {
  function createCounting(failures = 0) {
    let failuresLeft = failures;
    const fields = { rows: table(z.int()), own: table(z.int(), { automatic: ["a"] }) };
    const counting = service("counting", fields)
      .command("PUT /:table/:id", ({ params, rows, own }) =>
        (params.table === "own" ? own : rows).set(params.id, 1),
      )
      .query("GET /rows", ({ rows }) => Object.fromEntries(rows.entries()))
      .restored(({ rows, replaced, carried, repeat }) => {
        const [[id, row = 0] = []] = rows.entries("", carried as string | undefined);
        if (id === undefined) return [`it had ${replaced.own.size} of its own`];
        rows.set(id, row + 1);
        repeat(id);
        failuresLeft -= 1;
        if (failuresLeft >= 0) throw new Error("too slow");
        return [];
      });
    const cluster = inMemory([counting]);
    const put = (name: string, id: string) =>
      void cluster.call("PUT /:table/:id", { params: { table: name, id } });
    for (const id of ["a", "b", "c"]) put("rows", id);
    return { cluster, put };
  }

  test("it runs in rounds, and reads what the cluster had before", () => {
    const { cluster, put } = createCounting();
    expect(cluster.restore({ prepare: () => put("own", "a") })).toEqual(["it had 1 of its own"]);
    expect(cluster.call("GET /rows").body).toEqual({ a: 2, b: 2, c: 2 });
  });

  test("a failed round is repeated, and a hook that keeps failing becomes a note", () => {
    const [slow, broken] = [createCounting(2).cluster, createCounting(99).cluster];
    slow.restore();
    expect(slow.call("GET /rows").body).toEqual({ a: 2, b: 2, c: 2 });
    expect(broken.restore()).toEqual([expect.stringMatching(/counting could not .* too slow/)]);
    expect(broken.call("GET /rows").body).toEqual({ a: 1, b: 1, c: 1 });
  });

  test("only the listed rows of an automatic table leave a cluster empty", () => {
    const { cluster, put } = createCounting();
    expect(() => cluster.restore({ prepare: () => put("own", "b") })).toThrow(/not empty.*own\/b/);
  });
});

describe("events", () => {
  function reportLogs(cluster: InMemory, source: string, count: number, timestamp: number): void {
    const version = cluster
      .at(events, cluster.cluster.members[0] ?? "", noRpc)
      .read(({ chainCursors }) => chainCursors.get(source)?.version ?? 0);
    const topics = [Hash.keccak256(Hex.fromString("Paid()"))];
    const log = { block: timestamp, blockHash: "0x01", transaction: "0x01", topics, data: "0x" };
    const logs = Array.from({ length: count }, (_, logIndex) => ({ ...log, logIndex }));
    const blocks = [{ block: timestamp, hash: "0x01", timestamp }];
    cluster.report(reports.logsObserved, { source, version, blocks, logs });
  }

  function createFollowing() {
    const cluster = inMemory([events]);
    cluster.report(reports.startFollowing, null);
    for (const name of ["shop", "jobbook", "governor"]) follow(cluster, name, contractAt("01"));
    reportLogs(cluster, "shop", 1_500, 9_000);
    reportLogs(cluster, "governor", 1, 9_001);
    const stats = () => cluster.call("GET /api/v1/events/summary/stats").body;
    const countEvents = () =>
      cluster.at(events, cluster.cluster.members[0] ?? "", noRpc).read((c) => c.chainEvents.size);
    return { cluster, stats, countEvents };
  }

  test("under the same contract all sources go on, and the old members' reports are deleted", () => {
    const { cluster, stats } = createFollowing();
    const before = stats();
    expect(cluster.restore()).toEqual([]);
    expect(stats()).toEqual(before);
    const member = cluster.at(events, cluster.cluster.members[0] ?? "", noRpc);
    expect(member.read(({ told }) => told.size)).toBe(0);
  });

  test("under a new contract only the sources that are bound to the old one are dropped", () => {
    const { cluster, stats } = createFollowing();
    const { shop, governor } = stats().sources;
    expect(cluster.restore({ onto: "newContract" })).toEqual([expect.stringMatching(/job book/)]);
    expect(stats().sources).toEqual({ shop, governor });
  });

  test.each(otherClusters)("the new cluster's own contracts stay followed: %s", async (onto) => {
    const { cluster, stats } = createFollowing();
    // The backup has a timer that deletes this source.
    cluster.call("DELETE /api/v1/events/sources/:name", { params: { name: "jobbook" } });
    const prepare = () => {
      for (const name of ["jobbook", "governor"]) follow(cluster, name, contractAt("02"));
    };
    cluster.restore({ onto, prepare });
    await cluster.advance(0);
    const own = { address: contractAt("02") };
    const { body: sources } = cluster.call("GET /api/v1/events/sources");
    expect(sources).toMatchObject({ jobbook: own, governor: own });
    expect(stats().sources.governor).toEqual({ block: -1, total: 0 });
  });

  test("on a new chain no event is left, and the chain's time may go back", () => {
    const { cluster, stats, countEvents } = createFollowing();
    const notes = cluster.restore({ onto: "newChain" });
    expect(notes[0]).toContain(`shop (${contractAt("01")})`);
    expect(notes.join()).toContain("dstack-cluster governance");
    expect([stats().sources, countEvents()]).toEqual([{}, 0]);
    cluster.report(reports.startFollowing, null);
    reportLogs(cluster, "membership", 0, 50);
    expect(stats().chainTime.timestamp).toBe(50);
  });

  test("a cluster that follows a user's source is not empty", () => {
    const { cluster } = createFollowing();
    const prepare = () => follow(cluster, "shop", contractAt("01"));
    expect(() => cluster.restore({ prepare })).toThrow(/not empty.*sources\/shop/);
  });
});

describe("governance", () => {
  async function createGoverned() {
    const cluster = inMemory([events, governance]);
    const word = (value: number) => Hex.fromNumber(value, { size: 32 });
    const signature = "Staked(address,uint256)";
    const declaration = "event Staked(address indexed account, uint256 amount)";
    const followStaking = () => {
      const body = { address: contractAt("01"), events: [declaration], startBlock: 0 };
      cluster.call("PUT /api/v1/events/sources/:name", { params: { name: "staking" }, body });
    };
    followStaking();
    const logs = Array.from({ length: 1_100 }, (_, logIndex) => ({
      block: 1,
      blockHash: "0x01",
      transaction: "0x01",
      logIndex,
      topics: [Hash.keccak256(Hex.fromString(signature)), word(logIndex + 1)],
      data: word(1),
    }));
    const blocks = [{ block: 1, hash: "0x01", timestamp: 1 }];
    cluster.report(reports.logsObserved, { source: "staking", version: 1, blocks, logs });
    await cluster.advance(0);
    const stats = () => cluster.call("GET /api/v1/governance/stats").body;
    return { cluster, stats, followStaking };
  }

  test("stakes stay on the same chain, and are dropped on a new one that has the same addresses", async () => {
    const { cluster, stats, followStaking: prepare } = await createGoverned();
    expect(cluster.restore({ onto: "newContract", prepare })).toEqual([]);
    expect(stats()).toMatchObject({ staked: "1100", stakers: 1_100 });
    const notes = cluster.restore({ onto: "newChain", prepare });
    expect(notes).toEqual([expect.stringMatching(/old staking contract: 1100/)]);
    expect(stats()).toMatchObject({ staked: "0", stakers: 0 });
  });
});

function createFundedMarket(...others: readonly AnyService[]) {
  const market = createMarket(events, ...others);
  follow(market.cluster, "jobbook", book);
  market.register(ann);
  async function fund(id: number, description: object = jobDescription): Promise<void> {
    await market.tell("JobCreated", {
      id: String(id),
      creator: signerAddress(creator),
      funding: Hex.fromNumber(id, { size: 32 }),
      spec: {
        token: zeroAddress,
        reward: "100",
        deadline: "2000",
        reviewSeconds: 60,
        minReputation: 0,
        provider: zeroAddress,
        inputCid: "",
        descriptionHash: Hash.keccak256(Hex.fromString(sortedJson(description))),
      },
    });
    expect(market.call(`POST /api/v1/jobs/c${id}/description`, description).status).toBe(200);
  }
  function finish(id: string): void {
    const { fence } = market.say(ann, `POST /api/v1/jobs/${id}/claim`).body;
    const result = { fence, result: [], exitCode: 0, output: `output of ${id}` };
    market.say(ann, `POST /api/v1/jobs/${id}/complete`, result);
    const confirmation = market.say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality: 99 });
    expect(confirmation.status).toBe(200);
  }
  return { ...market, fund, finish };
}

describe("jobs", () => {
  test("a recovery ends every claim, and the same worker can claim the job with a higher fence", () => {
    const { cluster, create, call, get, say } = createFundedMarket();
    const path = `/api/v1/jobs/${create()}`;
    const { fence } = say(ann, `POST ${path}/claim`).body;
    expect(cluster.recover(cluster.backup())).toEqual([]);
    expect(get(path)).toMatchObject({ status: "open", failedBy: [] });
    const send = (route: string, body: object) =>
      call(route, signCall(ann, cluster.cluster, { route, body, nonce: cluster.now() + 1 })).body;
    expect(send(`POST ${path}/heartbeat`, { fence }).code).toBe("fence.old");
    expect(send(`POST ${path}/claim`, {}).fence).toBeGreaterThan(1e12);
  });

  test.each(otherClusters)(
    "a new job with an old job's id and terms gets neither its result nor its outcome: %s",
    async (onto) => {
      const { cluster, create, fund, finish, get, settled } = createFundedMarket();
      create();
      await fund(1);
      finish("c1");
      const before: object = get("/api/v1/jobs/c1");
      const history = get("/api/v1/jobs/c1/events");
      const notes = cluster.restore({ onto, prepare: () => follow(cluster, "jobbook", book) });
      expect(notes).toEqual([
        expect.stringContaining("c1 is j2"),
        expect.stringContaining(`1 in ${book}`),
      ]);
      expect(get("/api/v1/jobs", { unsettled: "true" })).toEqual([]);

      await fund(1);
      expect(settled()).toEqual({});
      expect(get("/api/v1/jobs/c1")).toMatchObject({ number: 3, status: "open", events: 2 });
      expect(get("/api/v1/jobs/c1/output")).toMatchObject({ code: "output.none" });
      const former = { id: "c1", book, closedIn: null };
      expect(get("/api/v1/jobs/j2")).toEqual({ ...before, id: "j2", chain: null, former });
      expect(get("/api/v1/jobs/j2/events")).toEqual(history);
      expect(get("/api/v1/jobs/j2/output")).toEqual({ output: "output of c1" });
      finish("c1");
      expect(Object.keys(settled())).toHaveLength(1);
      expect(get(`/api/v1/workers/${annsAddress}/reputation-history`)).toMatchObject(
        [null, "j2", "c1"].map((job) => ({ job })),
      );
    },
  );

  test("unfinished jobs of the old book are cancelled, in as many rounds as that takes", async () => {
    const { cluster, fund, get, say, settled } = createFundedMarket();
    for (let id = 1; id <= 60; id += 1) await fund(id);
    say(ann, "POST /api/v1/jobs/c1/claim");
    expect(cluster.restore({ onto: "newChain" }).join()).toContain("and 50 more");
    await cluster.advance(120_000);
    expect(get("/api/v1/jobs", { status: "cancelled", limit: "200" })).toHaveLength(60);
    expect(get("/api/v1/jobs/stats/overview")).toMatchObject({
      byStatus: { open: 0, preparing: 0, cancelled: 60 },
      escrowed: { [zeroAddress]: "0" },
      refunded: { [zeroAddress]: "0" },
    });
    expect(get(`/api/v1/workers/${annsAddress}`)).toMatchObject({ reputation: 500, load: 0 });
    expect(settled()).toEqual({});
  });

  test("a job that waits for a job of the old book does not wait for the new job with that id", async () => {
    const { cluster, create, fund, finish, get } = createFundedMarket();
    await fund(1);
    await fund(2);
    finish("c1");
    const [starts, neverStarts] = [create({ after: ["c1"] }), create({ after: ["c2"] })];
    cluster.restore({ onto: "newChain" });
    await fund(1);
    await cluster.advance(2_000);
    expect(get(`/api/v1/jobs/${starts}`)).toMatchObject({ after: ["j1"], isPostponed: false });
    expect(get(`/api/v1/jobs/${starts}`)).toMatchObject({ lastError: null });
    expect(get(`/api/v1/jobs/${neverStarts}`)).toMatchObject({
      lastError: "it waited for j2, which ended as cancelled",
    });
  });

  test("under the same contract, a job that the old cluster settled after the backup is not run again", async () => {
    const { cluster, fund, get, tell, settled } = createFundedMarket();
    await fund(1);
    expect(cluster.restore()).toEqual([]);
    expect(get("/api/v1/jobs/c1")).toMatchObject({ status: "open" });
    await tell("JobPaid", { id: "1" });
    expect(get("/api/v1/jobs/c1")).toMatchObject({ status: "cancelled" });
    expect(settled()).toEqual({});
  });

  test.each(allClusters)("a running job gets a new lease: %s", async (onto) => {
    const { cluster, create, get, say } = createFundedMarket();
    say(ann, `POST /api/v1/jobs/${create()}/claim`);
    cluster.restore({ onto });
    await cluster.advance(40_000);
    expect(get("/api/v1/jobs/j1")).toMatchObject({ status: "preparing" });
  });

  test("jobs and schedules with sealed variables are named, unless the contract is the same", () => {
    const { cluster, create, say } = createFundedMarket();
    create();
    create({ env: "abcd" });
    const { deadline: _deadline, ...job } = { ...jobDescription, env: "abcd" };
    say(creator, "PUT /api/v1/schedules/nightly", { when: "every night", job });
    expect(cluster.restore()).toEqual([]);
    expect(cluster.restore({ onto: "newContract" }).slice(0, 2)).toEqual([
      expect.stringContaining("cannot get them: j2."),
      expect.stringContaining("fail: nightly."),
    ]);
  });
});

describe("reputation", () => {
  test.each([
    ["newContract", 1],
    ["newChain", 2],
  ] as const)("a reputation book is written again only on a new chain: %s", async (onto, count) => {
    const address = contractAt("b1");
    const reputation = createReputationService({ address, rpcUrls: undefined });
    const { cluster, create, finish } = createFundedMarket(reputation);
    async function write(): Promise<void> {
      cluster.report(
        { report: "behind", schema: z.unknown() },
        { book: address, worker: annsAddress },
      );
      while (cluster.effects().length > 0) await cluster.carryOutEffects();
    }
    const askForWallet = () => cluster.call("POST /api/v1/reputation/wallet").body.wallet;
    askForWallet();
    finish(create());
    await write();
    finish(create());
    expect(cluster.restore({ onto }).join()).toContain("setWriter");
    expect(askForWallet()).toBeNull();
    await write();
    expect(cluster.transactions).toHaveLength(count);
  });
});

describe("deployments", () => {
  test("a deployment with a secret file is named after a restore under another contract", async () => {
    const { cluster, call } = createFleet();
    const files = [{ kind: "secret", path: "/run/secrets/password", sealed: "abcd" }];
    await call("POST /deploy", { name: "web", image, files });
    expect(cluster.restore({ onto: "newContract" }).join()).toMatch(/secret files .*: web\./);
  });

  test.each(allClusters)("replicas start on the new members at once: %s", async (onto) => {
    const { cluster, call, say, become, replicas } = createFleet();
    await say();
    const volumes = [{ name: "data", path: "/data" }];
    const spec = { image, volumes, sealedEnv: "abcd", policy: { atMostOnce: true } };
    expect((await call("POST /deploy", { name: "web", ...spec })).status).toBe(200);
    await become("healthy");
    const notes = cluster.restore({ onto });
    expect(notes).toEqual([
      expect.stringMatching(/volumes .*: web\/data-/),
      expect.stringMatching(/at most once.*: web\./),
      ...(onto === "sameContract" ? [] : [expect.stringMatching(/sealed .*: web\./)]),
    ]);
    const { members } = cluster.cluster;
    await say({}, members);
    expect(replicas()).toMatchObject([
      { state: "pending", member: expect.toBeOneOf([...members]) },
    ]);
    const { body: machines } = await call("GET /api/v1/machines");
    expect(machines).toHaveLength(members.length);
  });

  test.each([
    ["until all members have reported", 0],
    ["for ten seconds if a member does not report", 1],
  ])("placement waits %s", async (_, silentCount) => {
    const { cluster, call, say, replicas } = createFleet();
    await say();
    await call("POST /deploy", { name: "web", image, replicas: 2 });
    cluster.restore({ onto: "newContract" });
    const { members } = cluster.cluster;
    await say({}, members.slice(0, 1));
    expect(replicas()).toEqual([]);
    await say({}, members.slice(1, members.length - silentCount));
    await cluster.advance(silentCount * 10_000);
    expect(new Set(replicas().map(({ member }) => member)).size).toBe(2);
  });

  test("a finished task does not run again, and can be removed", async () => {
    const { cluster, call, say, become, replicas } = createFleet();
    await say();
    await call("POST /deploy", {
      name: "web",
      image,
      policy: { restart: "never", atMostOnce: true },
    });
    await become("exited", replicas(), 0);
    expect(cluster.restore({ onto: "newChain" })).toEqual([]);
    await say({}, cluster.cluster.members);
    expect(replicas()).toMatchObject([{ state: "exited" }]);
    await call("DELETE /api/v1/deployments/:name");
    await call("POST /deploy", { name: "web", image, policy: { atMostOnce: true } });
    expect(replicas()).toMatchObject([{ state: "pending" }]);
  });
});

test("files list no old member as a holder", async () => {
  const cluster = inMemory([content]);
  for (let nth = 0; nth < 1_001; nth += 1) {
    const file = { cid: await computeCid(Buffer.from(`${nth}`)), bytes: 1, copies: 2, seconds: 60 };
    cluster.report(
      { report: "given", schema: z.unknown() },
      file,
      cluster.cluster.members.slice(2),
    );
  }
  cluster.restore();
  const files: { holders: string[] }[] = cluster.call("GET /api/v1/content").body;
  expect([files.length, files.flatMap(({ holders }) => holders)]).toEqual([1_001, []]);
});

test("the relay settings of old members are dropped and named", () => {
  const cluster = inMemory([createPrivacyService()]);
  const body = { member: cluster.cluster.members[0], relays: false, region: "eu" };
  cluster.call("POST /api/v1/privacy/relays", { body });
  expect(cluster.restore()).toEqual([expect.stringContaining("dropped: 1.")]);
  expect(cluster.restore()).toEqual([]);
});
