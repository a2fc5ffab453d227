import { expect, test, vi } from "vitest";
import type { Appraisal, BootProof } from "../../../../node/src/runtime/attestation.ts";
import { watchOwnProof } from "../../../../node/src/tee/own/ownProof.ts";
import { rejected, unverifiable } from "../../../../node/src/tee/quote/quote.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { goodEvidence } from "../evidence.ts";

const refusal = rejected("compose hash", { expected: "a listed one", actual: "c5" });

/** Runs one verification for each outcome, and then stops. */
async function watch(...outcomes: readonly (Error | Partial<Appraisal> | null)[]) {
  const controller = new AbortController();
  const { log, lines } = recordingLog();
  const told: (string | null)[] = [];
  const verify = vi.fn((_proof: BootProof): Promise<Appraisal> => {
    const outcome = outcomes[verify.mock.calls.length - 1] ?? null;
    return outcome instanceof Error
      ? Promise.reject(outcome)
      : Promise.resolve({ ...outcome } as Appraisal);
  });
  await watchOwnProof({
    prove: () => Promise.resolve(goodEvidence.proof),
    verify,
    onResult: (problem) => {
      told.push(problem);
      if (told.length === outcomes.length) controller.abort();
    },
    log,
    everyMs: 1,
    signal: controller.signal,
  });
  return { told, lines: lines.map(({ level, sentence, fields }) => ({ level, sentence, fields })) };
}

test("a node whose attestation the other members would reject logs the reason once, and keeps checking", async () => {
  const { told, lines } = await watch(refusal, refusal, null);
  const problem = "refused: the quote's compose hash is c5, expected a listed one";
  expect(told).toEqual([problem, problem, null]);
  expect(lines).toEqual([
    { level: "error", sentence: `own proof ${problem}`, fields: { fault: refusal.fault } },
    { level: "info", sentence: "this boot's own proof is accepted", fields: {} },
  ]);
});

test("a node in the TCB grace period warns once, with the date from which it will be refused", async () => {
  const refusedFrom = "2026-08-28T00:00:00.000Z";
  const inGrace = { tcbStatus: "OutOfDate", tcbGraceEndsMs: Date.parse(refusedFrom) };
  const { told, lines } = await watch(null, inGrace, inGrace);
  expect(told).toEqual([null, null, null]);
  expect(lines).toMatchObject([{ level: "info" }, { level: "warn", fields: { refusedFrom } }]);
});

test("a proof that cannot be verified at the moment is distinguished from a rejected proof", async () => {
  const { told } = await watch(unverifiable("the PCCS is away"), new Error("no chain"));
  expect(told).toEqual(["not verified: the PCCS is away", "not verified: no chain"]);
});

test("a node logs an error when a later change to the contract's allowlists rejects it", async () => {
  const { lines } = await watch(null, null, refusal);
  expect(lines.map(({ level }) => level)).toEqual(["info", "error"]);
});

test("a verification that is interrupted by a stop reports no problem", async () => {
  const controller = new AbortController();
  const { log, lines } = recordingLog();
  const onResult = vi.fn();
  await watchOwnProof({
    prove: () => Promise.resolve(goodEvidence.proof),
    verify() {
      controller.abort();
      return Promise.reject(new Error("the node is stopping"));
    },
    onResult,
    log,
    everyMs: 1,
    signal: controller.signal,
  });
  expect([lines, onResult.mock.calls]).toEqual([[], []]);
});
