import { afterEach, expect, test } from "vitest";
import { type BootKey, bootKey, memberId } from "../../../../node/src/consensus/state/ids.ts";
import type { BootProof, Verdict } from "../../../../node/src/runtime/attestation.ts";
import {
  type ReattestOptions,
  startReattestation,
} from "../../../../node/src/runtime/contract/reattest.ts";
import { recordingLog } from "../../../support/recorders.ts";

const [first, second] = [bootKey("1b".repeat(32)), bootKey("2b".repeat(32))] as const;
const never = 600_000;
const controllers: AbortController[] = [];
afterEach(() => {
  for (const one of controllers.splice(0)) one.abort();
});

function refusal(key: BootKey): Verdict {
  const proof: Partial<BootProof> = { bootKey: key, wallet: memberId(`0x${"3c".repeat(20)}`) };
  const fault = { code: "quote.rejected", check: "compose hash", expected: "aa", actual: "bb" };
  const reason = "the quote's compose hash is bb, expected aa";
  return { kind: "refused", proof: proof as BootProof, fault: fault as never, reason, atMs: 0 };
}

/** The verdicts of the next round follow the contract's lists at that time. */
function start(changes: Partial<ReattestOptions> = {}) {
  const state = {
    listed: new Set<BootKey>([first, second]),
    refused: [] as readonly BootKey[],
    rounds: 0,
    policyVersion: 0,
    kept: [] as readonly boolean[],
  };
  const told: (readonly BootKey[])[] = [];
  const { log, lines } = recordingLog();
  const controller = new AbortController();
  controllers.push(controller);
  const reattest = startReattestation({
    verdicts: {
      get: refusal,
      refused: () => state.refused,
      async renew(keep) {
        state.rounds += 1;
        state.kept = [first, second].map(keep);
        state.refused = [first, second].filter((key) => keep(key) && !state.listed.has(key));
      },
    },
    everyMs: never,
    inUse: () => new Set([first, second]),
    listChannels: () => [],
    policyVersion: () => state.policyVersion,
    onRefused: (refused) => told.push(refused),
    log,
    signal: controller.signal,
    pauseMs: 1,
    pollMs: 5,
    ...changes,
  });
  return { state, told, lines, reattest, controller };
}

test("peers' attestations are verified again periodically, and rejections are reported once", async () => {
  const { state, told, lines } = start({ everyMs: 2 });
  state.listed.delete(second);
  await expect.poll(() => told).toEqual([[second]]);
  const { rounds } = state;
  await expect.poll(() => state.rounds).toBeGreaterThan(rounds + 2);
  expect(told).toEqual([[second]]);
  state.listed.add(second);
  await expect.poll(() => told).toEqual([[second], []]);
  expect(lines.filter(({ level }) => level === "warn")).toEqual([
    expect.objectContaining({
      sentence: "attestation refuses a boot: the quote's compose hash is bb, expected aa",
      fields: expect.objectContaining({
        bootKey: second,
        fault: expect.objectContaining({ check: "compose hash", expected: "aa", actual: "bb" }),
      }),
    }),
  ]);
});

test("the attestation of a boot that is no longer in use is discarded", async () => {
  const { state } = start({ everyMs: 2, inUse: () => new Set([second]) });
  await expect.poll(() => state.kept).toEqual([false, true]);
});

test("a change of the contract's admission rules triggers re-attestation immediately", async () => {
  const { state, told, reattest } = start();
  state.listed.delete(first);
  state.policyVersion += 1;
  reattest.onView();
  await expect.poll(() => told).toEqual([[first]]);
});

test("a boot that is rejected when it connects, between two re-attestation rounds, is reported too", async () => {
  const { state, told } = start();
  state.refused = [first];
  await expect.poll(() => told).toEqual([[first]]);
  expect(state.rounds).toBe(0);
});

test("a failed re-attestation round keeps the earlier results and is retried", async () => {
  let tries = 0;
  const { told, lines } = start({
    everyMs: 2,
    verdicts: {
      get: () => null,
      refused: () => [second],
      renew: () => {
        tries += 1;
        return Promise.reject(new Error("the chain cannot be reached"));
      },
    },
  });
  await expect.poll(() => tries).toBeGreaterThan(2);
  expect(told).toEqual([[second]]);
  expect(lines[0]).toMatchObject({
    level: "warn",
    fields: { reason: "the chain cannot be reached" },
  });
});

test("re-attestation stops when its signal aborts", async () => {
  const { reattest, controller } = start();
  controller.abort();
  await expect(reattest.ended).resolves.toBeUndefined();
});

test.each([
  ["the ended boot of a connected member", 0, [first, second], second, true],
  ["the running boot of a member", 1, [first, second], first, true],
  ["the boot of a member that is not connected", 1, [first, second], second, false],
  ["a clone of a connected member", 1, [second], second, true],
])("the refusal of %s causes %i warnings", async (_, count, inUse, bootKey, connected) => {
  const boot = { member: refusal(first).proof.wallet, bootKey };
  const { state, told, lines } = start({
    inUse: () => new Set(inUse),
    listChannels: () => [{ boot, connected }],
  });
  state.refused = [first];
  await expect.poll(() => told).toEqual([[first]]);
  expect(lines.filter(({ level }) => level === "warn")).toHaveLength(count);
});
