import { expect, test, vi } from "vitest";
import { type BootKey, bootKey, memberId } from "../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../node/src/errors.ts";
import type { Appraisal, BootProof } from "../../../node/src/runtime/attestation.ts";
import type { Count } from "../../../node/src/runtime/ports.ts";
import {
  malformed,
  QuoteError,
  rejected,
  unverifiable,
} from "../../../node/src/tee/quote/quote.ts";
import { createVerdicts } from "../../../node/src/tee/verdicts.ts";
import { goodEvidence } from "./evidence.ts";

const appraisal = { tcbStatus: "UpToDate" } as Appraisal;
const refusal = rejected("compose hash", { expected: "a listed one", actual: "c5" });

function testBootKey(number: number): BootKey {
  return bootKey(number.toString(16).padStart(64, "0"));
}
function testProof(number: number, wallet = "aa"): BootProof {
  const id = memberId(`0x${wallet.repeat(20)}`);
  return { ...goodEvidence.proof, wallet: id, bootKey: testBootKey(number) };
}

function setUp() {
  const clock = { ms: 0 };
  const accept = (_proof: BootProof): Promise<Appraisal> => Promise.resolve(appraisal);
  const verify = vi.fn(accept);
  const reverify = vi.fn(accept);
  const counted: unknown[] = [];
  const count: Count = (name, labels) => counted.push([name, labels]);
  const verification = { verify, reverify };
  const verdicts = createVerdicts({ verification, count, clockMs: () => clock.ms });
  return { verdicts, verify, reverify, clock, counted };
}

const refused = (proof: Promise<unknown>) => expect(proof).rejects;

test("a boot that was verified is not verified again, whatever proof it presents later", async () => {
  const { verdicts, verify } = setUp();
  await verdicts.verify(testProof(1));
  const again = await verdicts.verify({ ...testProof(1), blockNumber: "8" });
  expect(again).toBe(appraisal);
  expect(verify).toHaveBeenCalledTimes(1);
  expect(verdicts.get(testBootKey(1))).toMatchObject({ kind: "verified", appraisal, atMs: 0 });
});

test("the verification result for one wallet does not apply to another wallet with the same boot key", async () => {
  const { verdicts, verify } = setUp();
  await verdicts.verify(testProof(1));
  verify.mockRejectedValueOnce(refusal);
  await refused(verdicts.verify(testProof(1, "bb"))).toThrow("compose hash");
});

test("concurrent verifications of one proof share the result", async () => {
  const { verdicts, verify } = setUp();
  const { promise, resolve } = Promise.withResolvers<Appraisal>();
  verify.mockReturnValueOnce(promise);
  const both = [verdicts.verify(testProof(1)), verdicts.verify(testProof(1))];
  resolve(appraisal);
  expect(await Promise.all(both)).toEqual([appraisal, appraisal]);
  expect(verify).toHaveBeenCalledTimes(1);
});

test("a rejection is cached, and the boot is verified again after a while", async () => {
  const { verdicts, verify, clock } = setUp();
  verify.mockRejectedValueOnce(refusal);
  await refused(verdicts.verify(testProof(1))).toThrow("compose hash");
  expect(verdicts.refused()).toEqual([testBootKey(1)]);
  expect(verdicts.get(testBootKey(1))).toMatchObject({ kind: "refused", fault: refusal.fault });

  clock.ms = 4_999;
  await refused(verdicts.verify(testProof(1))).toThrow("compose hash");
  expect(verify).toHaveBeenCalledTimes(1);
  clock.ms = 5_000;
  expect(await verdicts.verify(testProof(1))).toBe(appraisal);
  expect(verdicts.refused()).toEqual([]);
});

test.each([
  ["quote.stale", new QuoteError({ code: "quote.stale", ageMs: 2, ageMsMax: 1 }, "stale")],
  [
    "quote.blockUnknown",
    new QuoteError({ code: "quote.blockUnknown", blockNumber: "7", blockHash: "0x" }, "unknown"),
  ],
  ["quote.unverifiable", unverifiable("the PCCS is away")],
  ["chain.unreachable", new ClusterError({ code: "chain.unreachable" }, "away")],
  ["error", new Error("a bug")],
])(
  "a proof that is unverifiable because of %s leaves no cached result, and is counted",
  async (code, error) => {
    const { verdicts, verify, counted } = setUp();
    verify.mockRejectedValueOnce(error);
    await refused(verdicts.verify(testProof(1))).toBe(error);
    expect(verdicts.get(testBootKey(1))).toBeNull();
    expect(counted).toEqual([["attestation_refused_total", { check: code }]]);
    expect(await verdicts.verify(testProof(1))).toBe(appraisal);
  },
);

const mismatch = { expected: "aa", actual: "nobody" };
test.each([
  ["quote.malformed", malformed("it has no bytes")],
  [
    "quote.reportDataMismatch",
    new QuoteError({ code: "quote.reportDataMismatch", ...mismatch }, "another's quote"),
  ],
  [
    "quote.walletMismatch",
    new QuoteError({ code: "quote.walletMismatch", ...mismatch }, "nobody's signature"),
  ],
])(
  "an impostor that fails with %s leaves no cached result, and evicts no other result",
  async (_, fault) => {
    const { verdicts, verify } = setUp();
    verify.mockRejectedValueOnce(refusal);
    await refused(verdicts.verify(testProof(9_999))).toThrow("compose hash");
    verify.mockRejectedValue(fault);
    for (let stranger = 0; stranger < 20; stranger += 1) {
      await refused(verdicts.verify(testProof(stranger))).toBe(fault);
    }
    // Each boot in this list is logged, and may cost the member its seat.
    expect(verdicts.refused()).toEqual([testBootKey(9_999)]);
  },
);

test("rejected attestations are counted by the check that failed", async () => {
  const { verdicts, verify, counted } = setUp();
  verify.mockRejectedValueOnce(refusal);
  await refused(verdicts.verify(testProof(1))).toThrow();
  expect(counted).toEqual([["attestation_refused_total", { check: "compose hash" }]]);
});

test("re-attestation verifies the boots that are in use by the current rules, and forgets the other boots", async () => {
  const { verdicts, reverify, clock } = setUp();
  for (const number of [1, 2, 3]) await verdicts.verify(testProof(number));
  clock.ms = 60_000;
  reverify.mockImplementation(async ({ bootKey: key }) => {
    if (key === testBootKey(2)) throw refusal;
    return appraisal;
  });
  await verdicts.renew((key) => key !== testBootKey(3));
  expect(verdicts.get(testBootKey(1))).toMatchObject({ kind: "verified", atMs: 60_000 });
  expect(verdicts.refused()).toEqual([testBootKey(2)]);
  expect(verdicts.get(testBootKey(3))).toBeNull();
});

test("re-attestation that cannot verify a boot leaves the boot's cached result unchanged", async () => {
  const { verdicts, reverify, clock } = setUp();
  await verdicts.verify(testProof(1));
  clock.ms = 60_000;
  reverify.mockRejectedValue(unverifiable("the PCCS is away"));
  await verdicts.renew(() => true);
  expect(verdicts.get(testBootKey(1))).toMatchObject({ kind: "verified", atMs: 0 });
});

test("re-attestation can accept a boot that was rejected before", async () => {
  const { verdicts, verify } = setUp();
  verify.mockRejectedValueOnce(refusal);
  await refused(verdicts.verify(testProof(1))).toThrow();
  await verdicts.renew(() => true);
  expect(verdicts.refused()).toEqual([]);
});

test("the cached results of a host's clones evict one another, but not other members' results or pinned results", async () => {
  const { verdicts } = setUp();
  await verdicts.verify(testProof(1, "bb"));
  await verdicts.verify(testProof(2));
  await verdicts.renew(() => true);
  await verdicts.verify(testProof(3, "bb"));
  for (let clone = 100; clone < 200; clone += 1) await verdicts.verify(testProof(clone));
  const known = (number: number) => verdicts.get(testBootKey(number)) !== null;
  expect([1, 2, 3].map(known)).toEqual([true, true, true]);
  expect([100, 191, 192, 199].map(known)).toEqual([false, false, true, true]);
});
