import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { afterEach, expect, test } from "vitest";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import { createReputationService } from "../../../node/src/optional/reputation/index.ts";
import { reputationBookAbi } from "../../../scripts/optional/contracts/reputationBook.abi.ts";
import { ann, annsAddress, bob, bobsAddress, createMarket, creator } from "./jobs/market.ts";

const address = `0x${"b1".repeat(20)}`;
const rpcUrls = ["https://another.example"];
const increment = AbiFunction.fromAbi(reputationBookAbi, "incrementJobs");
let abortController = new AbortController();
afterEach(() => {
  abortController.abort();
  abortController = new AbortController();
});

function setUp() {
  const service = createReputationService({ address, rpcUrls });
  const market = createMarket(service);
  const { cluster, say, create } = market;

  async function attempt(key: string, id: string, quality: number | null): Promise<void> {
    const { fence } = say(key, `POST /api/v1/jobs/${id}/claim`).body as { fence: number };
    if (quality === null) {
      say(key, `POST /api/v1/jobs/${id}/fail`, { fence, error: "out of memory" });
      return;
    }
    say(key, `POST /api/v1/jobs/${id}/complete`, { fence, result: [], exitCode: 0 });
    say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality });
  }

  return {
    ...market,
    attempt,
    create,
    /** Starts the member's daemon. */
    follow(member: string): void {
      const at = cluster.at(service, member, () => Promise.reject(new Error("no chain")));
      const run = service.daemons.get("follow");
      run?.({ ...at, signal: abortController.signal }).catch(() => undefined);
    },
    async written(): Promise<readonly unknown[]> {
      while (cluster.effects().length > 0) await cluster.carryOutEffects();
      return cluster.transactions.map(({ to, data, rpcUrls: urls }) => {
        expect([to, urls]).toEqual([address, rpcUrls]);
        const [worker, job, ...rest] = decodeData(increment, data as Hex.Hex);
        return [worker.toLowerCase(), Hex.toString(Hex.trimRight(job)), ...rest];
      });
    },
  };
}

test("each finished job of a worker is written to the reputation book once, in the order of the worker's history", async () => {
  const { register, create, attempt, follow, written } = setUp();
  for (const key of [ann, bob]) register(key);
  const [one, two] = [create(), create()];
  await attempt(ann, one, null);
  await attempt(bob, one, 95);
  await attempt(ann, two, 80);
  for (const member of ["0xa1", "0xb2"]) follow(member);
  const before = [
    [annsAddress, one, false, 500],
    [annsAddress, two, true, 510],
    [bobsAddress, one, true, 520],
  ];
  await expect.poll(async () => (await written()).toSorted()).toEqual(before);

  const three = create();
  await attempt(ann, three, 60);
  await expect.poll(written).toHaveLength(4);
  expect((await written()).at(-1)).toEqual([annsAddress, three, true, 515]);
});

test("a job id that appears again in a worker's history gets a suffix, so that the reputation book counts it", async () => {
  const { register, create, attempt, follow, written, say, cluster } = setUp();
  register(ann);
  const id = create();
  say(ann, `POST /api/v1/jobs/${id}/claim`);
  await cluster.advance(31_000);
  register(ann);
  await attempt(ann, id, 95);
  follow("0xa1");
  await expect.poll(written).toEqual([
    [annsAddress, id, false, 475],
    [annsAddress, `${id}#3`, true, 495],
  ]);
});

test("a write that was started for another reputation book is abandoned, and blocks nothing", async () => {
  const { register, create, attempt, cluster, written } = setUp();
  register(ann);
  await attempt(ann, create(), 95);
  const behind = createReputationService(null).reports.get("behind");
  const input = { book: `0x${"0b".repeat(20)}`, worker: annsAddress };
  for (const _ of [1, 2]) {
    cluster.report({ report: "behind", schema: behind?.schema as never }, input, ["0xa1"]);
    expect(cluster.effects()).toMatchObject([{ name: "write" }]);
    expect(await written()).toEqual([]);
  }
});

test("the address of the wallet that writes a reputation book can be requested", async () => {
  const { cluster } = setUp();
  const wallet = () => cluster.call("POST /api/v1/reputation/wallet").body;
  expect(wallet()).toEqual({ wallet: null });
  await cluster.carryOutEffects();
  expect(wallet()).toEqual({ wallet: `0x${"5e".repeat(20)}` });
  // The wallet changes with the KMS root, so each request looks it up again.
  expect(cluster.effects()).toMatchObject([{ name: "tell" }]);
});
