import { expect, test } from "vitest";
import { memberId } from "../../../node/src/consensus/state/ids.ts";
import type { Admission } from "../../../node/src/runtime/attestation.ts";
import {
  admissionChecks,
  type Evidence,
  platformChecks,
  type Reference,
} from "../../../node/src/tee/appraise.ts";
import type { Check } from "../../../node/src/tee/check.ts";
import type { BootFacts } from "../../../node/src/tee/eventLog.ts";
import type { OsMeasurements } from "../../../node/src/tee/osMeasurements.ts";
import type { Quote } from "../../../node/src/tee/quote/quote.ts";
import { appId, composeHash, createKeyProof, goodEvidence, goodReference } from "./evidence.ts";

function failedChecks(evidence: Evidence, reference = goodReference): readonly Check[] {
  const checks = [...platformChecks(evidence), ...admissionChecks(evidence, reference)];
  return checks.filter(({ ok }) => !ok);
}

const withQuote = (change: Partial<Quote>): Evidence => ({
  ...goodEvidence,
  quote: { ...goodEvidence.quote, ...change },
});
const withBootFacts = (facts: Partial<BootFacts>): Evidence => ({
  ...goodEvidence,
  log: { ...goodEvidence.log, facts: { ...goodEvidence.log.facts, ...facts } },
});
const withAdmission = (admission: Partial<Admission>): Reference => ({
  ...goodReference,
  admission: { ...goodReference.admission, ...admission },
});
const withKeyProof = (change: Parameters<typeof createKeyProof>[0]): Evidence => ({
  ...goodEvidence,
  proof: { ...goodEvidence.proof, keyProof: createKeyProof(change) },
});

test("valid attestation evidence passes every check", () => {
  expect(failedChecks(goodEvidence)).toEqual([]);
});

test("the attestation checks are listed in the same order, whichever check fails", () => {
  const names = (evidence: Evidence) => platformChecks(evidence).map(({ name }) => name);
  expect(names(withQuote({ qeVendorId: "00".repeat(16) }))).toEqual(names(goodEvidence));
  expect(new Set(names(goodEvidence)).size).toBe(names(goodEvidence).length);
});

const zeros = "00".repeat(48);
const other = "99".repeat(48);
const platformCases: readonly [string, Evidence, Partial<Check>][] = [
  ["QE vendor", withQuote({ qeVendorId: "00".repeat(16) }), { actual: "00".repeat(16) }],
  ["TDX module's signer", withQuote({ mrSignerSeam: other }), { expected: zeros, actual: other }],
  ["debug attribute", withQuote({ tdAttributes: "0100001000000000" }), { expected: "clear" }],
  [
    "TD attributes",
    withQuote({ tdAttributes: "0000003000000000" }),
    { actual: "0000003000000000 (MIGRATABLE set)" },
  ],
  [
    "TD attributes",
    withQuote({ tdAttributes: "0000000000000000" }),
    { actual: "0000000000000000 (SEPT_VE_DISABLE clear)" },
  ],
  [
    "MR config id",
    withQuote({ mrConfigId: `01${"cc".repeat(32)}${"00".repeat(15)}` }),
    { expected: `01${composeHash}${"00".repeat(15)}` },
  ],
  ["compose hash event", withBootFacts({ composeHash: null }), { actual: "none" }],
  ["app id event", withBootFacts({ appId: null }), { actual: "none" }],
  ["instance id event", withBootFacts({ instanceId: null }), { actual: "none" }],
];
test.each(platformCases)("%s is the only platform check that fails", (name, evidence, found) => {
  const failures = platformChecks(evidence).filter(({ ok }) => !ok);
  expect(failures).toEqual([expect.objectContaining({ name, ...found })]);
});

test.each([0, 1, 2, 3])(
  "an event log whose replay does not match register %i fails that register's check",
  (register) => {
    const rtmrs = [...goodEvidence.quote.rtmrs] as [string, string, string, string];
    rtmrs[register] = other;
    const replayed = { ...goodEvidence, log: { ...goodEvidence.log, rtmrs } };
    expect(failedChecks(replayed)).toEqual([
      {
        name: `event log, RTMR${register}`,
        ok: false,
        expected: goodEvidence.quote.rtmrs[register],
        actual: other,
      },
    ]);
  },
);

test("a digest that does not match its event fails, and the check names the event", () => {
  const wrongDigest = { event: "compose-hash", expected: "aa", actual: "bb" };
  const log = { ...goodEvidence.log, wrongDigest };
  expect(failedChecks({ ...goodEvidence, log })).toEqual([
    { name: "event log, digests", ok: false, expected: "aa for compose-hash", actual: "bb" },
  ]);
});

const listed = "one that the contract allows";
const referenceCases: readonly [string, Reference, Partial<Check>][] = [
  [
    "TCB status",
    { ...goodReference, trust: { tcbStatus: "OutOfDate", advisoryIds: ["INTEL-SA-1"] } },
    { expected: "UpToDate or SWHardeningNeeded", actual: "OutOfDate" },
  ],
  [
    "compose hash",
    withAdmission({ composeHashAllowed: false }),
    { expected: listed, actual: composeHash },
  ],
  [
    "app id",
    withAdmission({ appId: "ff".repeat(20) }),
    { expected: "ff".repeat(20), actual: appId },
  ],
  ["instance id", { ...goodReference, record: { instanceId: "ee".repeat(20) } }, {}],
  [
    "OS image",
    withAdmission({ osImageAllowed: false }),
    { expected: listed, actual: "05".repeat(32) },
  ],
  [
    "device",
    withAdmission({ deviceAllowed: false }),
    { expected: listed, actual: "de".repeat(32) },
  ],
  ["KMS root", withAdmission({ kmsRoot: memberId(`0x${"99".repeat(20)}`) }), {}],
];
test.each(referenceCases)(
  "%s is checked against the contract and the policy",
  (name, reference, found) => {
    const [first] = failedChecks(goodEvidence, reference);
    expect(first).toMatchObject({ name, ...found });
  },
);

test("a TCB status that the policy allows may still be too old for the contract", () => {
  const trust = { tcbStatus: "SWHardeningNeeded", advisoryIds: [] };
  expect(failedChecks(goodEvidence, { ...goodReference, trust })).toEqual([
    {
      name: "TCB status by contract",
      ok: false,
      expected: "UpToDate",
      actual: "SWHardeningNeeded",
    },
  ]);
  const relaxed = withAdmission({ tcbUpToDateRequired: false });
  expect(failedChecks(goodEvidence, { ...relaxed, trust })).toEqual([]);
});

test("a machine without an OS image measurement is refused only if the contract restricts OS images", () => {
  const without = withBootFacts({ osImageHash: null });
  expect(failedChecks(without)).toMatchObject([{ name: "OS image", actual: "none" }]);
  expect(failedChecks(without, withAdmission({ osImagesRestricted: false }))).toEqual([]);
});

const image: OsMeasurements = {
  name: "dstack-0.5.8",
  mrTd: goodEvidence.quote.mrTd,
  rtmr0: goodEvidence.quote.rtmrs[0],
  rtmr1: goodEvidence.quote.rtmrs[1],
  rtmr2: goodEvidence.quote.rtmrs[2],
};
const withImages = (...osMeasurements: OsMeasurements[]): Reference => ({
  ...goodReference,
  policy: { ...goodReference.policy, osMeasurements },
});

test("matching one listed image is enough, and RTMR0 may be left out", () => {
  const { rtmr0: _, ...open } = image;
  const stranger = { ...image, name: "old", mrTd: other };
  expect(failedChecks(goodEvidence, withImages(stranger, image))).toEqual([]);
  expect(failedChecks(withQuote({ mrTd: image.mrTd }), withImages(open))).toEqual([]);
});

test.each(["mrTd", "rtmr0", "rtmr1", "rtmr2"] as const)(
  "a value of %s that no listed image has is refused",
  (register) => {
    const found = failedChecks(goodEvidence, withImages({ ...image, [register]: other }));
    expect(found).toMatchObject([{ name: "OS measurements", expected: "those of dstack-0.5.8" }]);
    expect(found[0]?.actual).toContain(`MRTD ${image.mrTd}`);
  },
);

test("a key that dstack gave to another instance, app or wallet fails the corresponding check of the signature chain", () => {
  const elsewhere = withKeyProof({ purpose: `cluster-node:${"ee".repeat(20)}` });
  expect(failedChecks(elsewhere)).toMatchObject([{ name: "app key" }]);
  expect(failedChecks(withKeyProof({ purpose: "disk" }))).toMatchObject([{ name: "app key" }]);
  expect(failedChecks(withKeyProof({ appId: "ff".repeat(20) }))).toMatchObject([
    { name: "KMS root" },
  ]);
  const wallet = memberId(`0x${"44".repeat(20)}`);
  const stolen = { ...goodEvidence, proof: { ...goodEvidence.proof, wallet } };
  expect(failedChecks(stolen)).toMatchObject([{ name: "derived key", expected: wallet }]);
});

test("keys that are not points on the curve fail their checks without an exception", () => {
  const broken = { ...createKeyProof(), derivedPublicKey: `0x${"00".repeat(64)}` };
  const evidence = { ...goodEvidence, proof: { ...goodEvidence.proof, keyProof: broken } };
  expect(failedChecks(evidence).map(({ name }) => name)).toEqual(["derived key", "app key"]);
});
