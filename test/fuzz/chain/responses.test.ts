/**
 * An RPC endpoint that returns anything instead of JSON, of JSON-RPC, or of the contract's results. The node must
 * report a ChainError, and in time.
 */
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClusterChain } from "../../../node/src/chain/chain.ts";
import { ChainError } from "../../../node/src/chain/errors.ts";
import { bootKey, mandate } from "../../../node/src/consensus/state/ids.ts";
import { startWorld, testBootKey, type World } from "../../node/chain/nodes.ts";
import { patienceMs } from "../../support/patience.ts";
import { type RpcCall, type RpcProxy, startRpcProxy, type Tamper } from "../../support/rpcProxy.ts";
import {
  type ByteMutation,
  byteMutations,
  type JsonMutation,
  jsonMutations,
  mutateBytes,
  mutateJson,
} from "../support/mutations.ts";
import { runs } from "../support/runs.ts";

const callTimeoutMs = 150;
const minedTimeoutMs = 200;
const detailCharactersMax = 2_000;

let world: World;
let proxy: RpcProxy;
let chain: ClusterChain;
/** The endpoint's honest responses, by request. */
const honest = new Map<string, string>();
/** The requests that each call makes. */
const requestsByCall = new Map<string, readonly string[]>();

beforeAll(async () => {
  world = await startWorld({ nodes: 1, genesisSize: 1 });
  await world.register(0);
  proxy = await startRpcProxy(world.anvil.url);
  proxy.tamper(async (call, response) => {
    const text = await response();
    honest.set(toRequestKey(call), text);
    return text;
  });
  // Here the endpoint is honest, and may be slow.
  const patient = await world.chain(0, { rpcUrls: [proxy.url] });
  for (const [name, invoke] of Object.entries(chainCalls)) {
    const before = proxy.calls.length;
    await invoke(patient);
    requestsByCall.set(name, [...new Set(proxy.calls.slice(before).map(toRequestKey))]);
  }
  requestsByCall.set("open", [...new Set(proxy.calls.map(toRequestKey))]);
  chain = await openWithShortTimeouts();
});
afterAll(async () => {
  await proxy?.stop();
  await world?.stop();
});

/** On a busy machine, even an honest endpoint may be late. The hook's own time limit ends this loop. */
async function openWithShortTimeouts(): Promise<ClusterChain> {
  for (;;) {
    try {
      return await world.chain(0, { rpcUrls: [proxy.url], callTimeoutMs, minedTimeoutMs });
    } catch (error) {
      expectChainError(error);
    }
  }
}

/** Calls of the same contract function get the same name, whatever their parameters. */
function toRequestKey({ method, params }: RpcCall): string {
  const [first] = params as readonly [{ readonly data?: string } | undefined];
  return `${method} ${first?.data?.slice(0, 10) ?? ""}`;
}

const chainCalls = {
  read: (from: ClusterChain) => from.read(),
  standing: (from: ClusterChain) => from.readRegistrationStatus(),
  head: (from: ClusterChain) => from.head(),
  blockAt: (from: ClusterChain) => from.blockAt(1n),
  readAdmission: (from: ClusterChain) =>
    from.readAdmission({
      composeHash: "ab".repeat(32),
      deviceId: "cd".repeat(32),
      osImageHash: "ef".repeat(32),
    }),
  announceBoot: (from: ClusterChain) => from.announceBoot(testBootKey(0), `0x${"9a".repeat(32)}`),
  refused: (from: ClusterChain) =>
    from
      .castVote({ mandate: mandate(9), successorSlot: 3, noConfidence: true })
      .catch(expectChainError),
} as const;
type ChainCallName = keyof typeof chainCalls;
const names = Object.keys(chainCalls) as readonly ChainCallName[];

/** How one response is corrupted. */
type Corruption =
  | { readonly kind: "honest" | "silent" }
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "harmed"; readonly harms: readonly ByteMutation[] }
  | { readonly kind: "changed"; readonly changes: readonly JsonMutation[] }
  | { readonly kind: "words"; readonly harms: readonly ByteMutation[] }
  | { readonly kind: "error"; readonly error: unknown };

const unusualErrors = fc.oneof(
  fc.record({
    code: fc.constantFrom(3, -32_000, 0, 1e300),
    message: fc.oneof(fc.string(), fc.constantFrom("execution reverted", "x".repeat(5_000))),
    data: fc.oneof(
      fc.uint8Array({ maxLength: 100 }).map((bytes) => `0x${Buffer.from(bytes).toString("hex")}`),
      // Error(string), StaleMandate and Panic with wrong lengths, and a long one.
      fc.constantFrom("0x", "0x08c379a0", `0x08c379a0${"f".repeat(128)}`, "0x4e487b71", "zz"),
      fc.constant(`0x${"ab".repeat(5_000)}`),
      fc.constant(
        `0x08c379a0${"20".padStart(64, "0")}${"1770".padStart(64, "0")}${"61".repeat(0x1770)}`,
      ),
      fc.constantFrom<unknown>(null, { data: "0x1234" }, { data: { data: 1 } }, []),
    ),
  }),
  fc.jsonValue(),
);
/** Numbers in the RPC format, but mostly out of range. */
const quantities = fc
  .oneof(
    fc.bigInt({ min: 0n, max: 2n ** 70n }).map((value) => `0x${value.toString(16)}`),
    fc.integer({ min: 1, max: 300 }).map((digits) => `0x${"f".repeat(digits)}`),
    fc.constantFrom("0x", "0x-1", "0X0", "0x00000000000000000000000000000001", "0x1.8", "1"),
  )
  .map((word) => `{"jsonrpc":"2.0","id":1,"result":"${word}"}`);

const corruptions: fc.Arbitrary<Corruption> = fc.oneof(
  { weight: 6, arbitrary: fc.constant<Corruption>({ kind: "honest" }) },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("changed"),
      changes: fc.array(jsonMutations, { minLength: 1, maxLength: 2 }),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("words"),
      harms: fc.array(byteMutations, { minLength: 1, maxLength: 2 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("harmed"),
      harms: fc.array(byteMutations, { minLength: 1, maxLength: 2 }),
    }),
  },
  { weight: 3, arbitrary: quantities.map((text) => ({ kind: "text", text }) as const) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("error"), error: unusualErrors }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("text"),
      text: fc.oneof(
        fc.string({ unit: "binary", maxLength: 100 }),
        fc.constantFrom(
          "",
          "null",
          "[]",
          "{}",
          "0",
          "<html>",
          "[".repeat(5_000),
          '{"result":null}',
        ),
        fc.json().map((value) => `{"jsonrpc":"2.0","id":1,"result":${value}}`),
      ),
    }),
  },
  { weight: 1, arbitrary: fc.constant<Corruption>({ kind: "silent" }) },
);

function corruptResponse(corruption: Corruption, honestResponse: string): string | null {
  switch (corruption.kind) {
    case "honest":
      return honestResponse;
    case "silent":
      return null;
    case "text":
      return corruption.text;
    case "harmed":
      return Buffer.from(
        corruption.harms.reduce(mutateBytes, new Uint8Array(Buffer.from(honestResponse))),
      ).toString("latin1");
    case "changed":
      return JSON.stringify(corruption.changes.reduce(mutateJson, JSON.parse(honestResponse)));
    case "error":
      return JSON.stringify({ jsonrpc: "2.0", id: 1, error: corruption.error });
    case "words":
      return JSON.stringify(corruptAbiResult(JSON.parse(honestResponse), corruption.harms));
    default:
      return corruption satisfies never;
  }
}

/** Damages the result of a call in the contract's own encoding. */
function corruptAbiResult(
  response: { readonly result?: unknown },
  each: readonly ByteMutation[],
): unknown {
  const { result } = response;
  if (typeof result !== "string" || !/^0x([0-9a-f]{2})*$/.test(result)) return response;
  const bytes = each.reduce(mutateBytes, new Uint8Array(Buffer.from(result.slice(2), "hex")));
  return { ...response, result: `0x${Buffer.from(bytes).toString("hex")}` };
}

/** One corruption per response, in rotation; or always the first one, but only for one request. */
type Plan = { readonly told: readonly Corruption[]; readonly about: number | null };

const plans: fc.Arbitrary<Plan> = fc.record({
  told: fc.array(corruptions, { minLength: 1, maxLength: 8 }),
  about: fc.option(fc.nat()),
});

function createTamper(name: string, { told, about }: Plan): Tamper {
  const asked = requestsByCall.get(name) ?? [];
  const only = about === null ? null : (asked[about % asked.length] ?? null);
  let turn = 0;
  return async (call) => {
    const requestKey = toRequestKey(call);
    const honestResponse = honest.get(requestKey) ?? "null";
    if (only !== null && requestKey !== only) return honestResponse;
    const corruption = told[turn % told.length] ?? { kind: "honest" };
    turn += only === null ? 1 : 0;
    return corruptResponse(corruption, honestResponse);
  };
}

function expectChainError(error: unknown): void {
  if (!(error instanceof ChainError)) throw error;
  expect(error.message.length).toBeLessThanOrEqual(detailCharactersMax);
  expect(JSON.stringify(error.fault).length).toBeLessThanOrEqual(detailCharactersMax);
}

test("a contract call returns a plausible result or a ChainError in time, for any response of the RPC endpoint", async () => {
  await fc.assert(
    fc.property(plans, fc.constantFrom(...names), async (plan, name) => {
      proxy.tamper(createTamper(name, plan));
      const asked: Promise<unknown> = chainCalls[name](chain);
      const response = await withTimeout(asked.catch(expectChainError));
      if (name === "read") expectPlausible(response as Awaited<ReturnType<ClusterChain["read"]>>);
    }),
    runs(200),
  );
});

test("start-up waits for valid responses from the chain, or reports the wrong contract", async () => {
  await fc.assert(
    fc.property(plans, async (plan) => {
      proxy.tamper(createTamper("open", plan));
      const giveUp = new AbortController();
      const gaveUp = new Error("given up");
      const opening = world.chain(0, {
        rpcUrls: [proxy.url],
        callTimeoutMs: 50,
        signal: giveUp.signal,
        onWaiting: (reason) => {
          expect(reason.length).toBeLessThanOrEqual(detailCharactersMax);
          giveUp.abort(gaveUp);
        },
      });
      await withTimeout(
        opening.catch((error: unknown) => {
          if (error !== gaveUp) expectChainError(error);
        }),
      );
    }),
    runs(60),
  );
});

function expectPlausible(view: Awaited<ReturnType<ClusterChain["read"]>> | undefined): void {
  if (view === undefined) return;
  const { mandate: number, coldMandate, roster, leader } = view.view;
  expect([number, coldMandate].every(Number.isSafeInteger)).toBe(true);
  if (number > 0) expect(roster.members.map(({ id }) => id)).toContain(leader);
  expect(Number.isFinite(view.block.timestampMs)).toBe(true);
  for (const member of [...view.members, ...view.pending]) {
    expect(member.id).toMatch(/^0x[0-9a-f]{40}$/);
    expect(bootKey(member.bootKey)).toMatch(/^[0-9a-f]{64}$/);
  }
}

async function withTimeout<T>(promise: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(() => late.reject(new Error(`no end in ${patienceMs} ms`)), patienceMs);
  return await Promise.race([promise, late.promise]).finally(() => clearTimeout(timer));
}
