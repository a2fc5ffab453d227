/** How the doctor judges endpoints that disagree, lag, or refuse calls. */
import { expect, test } from "vitest";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { checkChain } from "../../../scripts/doctor/chain.ts";

type EndpointBehaviour = {
  readonly fork?: string;
  readonly newest?: number;
  /** How many seconds its newest block is ahead of this machine's clock. */
  readonly aheadS?: number;
  /** How many calls it accepts in total. */
  readonly calls?: number;
  readonly forgets?: boolean;
  readonly blockMs?: number;
};

const startMs = Date.now();

function endpoint(name: string, behaviour: EndpointBehaviour = {}): Endpoint {
  const { fork = "a", newest = 200_000, aheadS = -3, calls = 1_000, forgets = false } = behaviour;
  const { blockMs = 2_000 } = behaviour;
  let left = calls;
  const hex = (value: number) => `0x${value.toString(16)}`;
  return {
    name,
    call(method, [first]) {
      if (--left < 0) return Promise.reject(new RpcRefusal(-32_005, "too many calls", null));
      if (method === "eth_getBalance" && forgets) {
        return Promise.reject(new RpcRefusal(-32_000, "missing trie node", null));
      }
      if (method !== "eth_getBlockByNumber") return Promise.resolve("0x1");
      const number = first === "latest" ? newest : Number(first);
      const hash = `0x${Buffer.from(`${fork}${number}`).toString("hex").padStart(64, "0")}`;
      const timestamp = hex(Math.floor((startMs + (number - 200_000) * blockMs) / 1_000) + aheadS);
      const parentHash = `0x${"00".repeat(32)}`;
      return Promise.resolve({ number: hex(number), hash, parentHash, timestamp });
    },
  };
}

const diagnose = async (endpoints: readonly Endpoint[]) =>
  (await checkChain(endpoints, 2, 0)).map(({ check, result, found }) => [result, check, found]);

test("RPC endpoints that agree pass the check, even if they lack historical state", async () => {
  const [one, , agreement, clock] = await diagnose([
    endpoint("a", { forgets: true }),
    endpoint("b"),
  ]);
  expect(one).toEqual(["well", "a", expect.stringMatching(/keeps recent states, which is enough/)]);
  expect(agreement).toEqual(["well", "endpoints", "2 of 2 responding endpoints agree, 2 required"]);
  expect(clock).toEqual([
    "well",
    "clock",
    expect.stringMatching(/^the newest block is \d+ s old$/),
  ]);
});

test("an endpoint on another fork is a warning, and no agreeing quorum is a failure", async () => {
  const [a, b, other] = [endpoint("a"), endpoint("b"), endpoint("c", { fork: "x" })];
  expect((await diagnose([a, b, other]))[3]?.[0]).toBe("doubtful");
  expect((await diagnose([a, other]))[2]).toEqual([
    ...["ill", "endpoints", "1 of 2 responding endpoints agree, 2 required"],
  ]);
});

test("an endpoint that lags or refuses calls is a warning", async () => {
  const late = endpoint("late", { newest: 199_990 });
  const [, , agreement] = await diagnose([endpoint("a"), late]);
  expect(agreement).toEqual([
    "doubtful",
    "endpoints",
    expect.stringMatching(/20 s and 10 blocks apart$/),
  ]);
  const [strict] = await diagnose([endpoint("strict", { calls: 12 }), endpoint("b")]);
  expect(strict).toEqual(["doubtful", "strict", expect.stringMatching(/refused 10 of 20 calls/)]);
});

test("a clock behind the chain's is a failure", async () => {
  const ahead = { aheadS: 60 };
  const diagnoses = await diagnose([endpoint("a", ahead), endpoint("b", ahead)]);
  expect(diagnoses.at(-1)).toEqual(["ill", "clock", expect.stringMatching(/^it is \d\d s behind/)]);
});

test.each([
  [10, 200],
  [1, 12_000],
])("an endpoint that lags by %i blocks of %i ms passes", async (blocks, blockMs) => {
  const late = endpoint("late", { newest: 200_000 - blocks, blockMs });
  const [, , agreement] = await diagnose([endpoint("a", { blockMs }), late]);
  expect(agreement?.[0]).toBe("well");
});
