/** Forged or damaged quotes, event logs, certificates and whole proofs are refused with the right kind of error. */
import * as fc from "fast-check";
import { beforeAll, expect, test } from "vitest";
import { bootKey, memberId } from "../../../node/src/consensus/state/ids.ts";
import type { BootProof } from "../../../node/src/runtime/attestation.ts";
import { readEventLog } from "../../../node/src/tee/eventLog.ts";
import {
  CertificateError,
  readCertificate,
  readRevocationList,
} from "../../../node/src/tee/quote/certificates.ts";
import { readPck } from "../../../node/src/tee/quote/pck.ts";
import { parseQuote, QuoteError } from "../../../node/src/tee/quote/quote.ts";
import { parseEvidence } from "../../../node/src/tee/verifyBoot.ts";
import { createKeyProof } from "../../node/tee/evidence.ts";
import { createRawQuote, createTestPki } from "../../node/tee/simulatedPccs.ts";
import { byteMutations, jsonMutations, mutateBytes, mutateJson } from "../support/mutations.ts";
import { runs } from "../support/runs.ts";

let quote: Uint8Array;

beforeAll(async () => {
  quote = createRawQuote(await createTestPki());
});

const detailCharactersMax = 20_000;

/** `read` must succeed, or throw an error of this kind that says why. */
function expectRefusal(
  kind: typeof QuoteError | typeof CertificateError,
  read: () => unknown,
): void {
  try {
    read();
  } catch (error) {
    if (!(error instanceof kind)) throw error;
    expect(error.message).not.toBe("");
    expect(error.message.length).toBeLessThanOrEqual(detailCharactersMax);
  }
}

const someMutations = fc.array(byteMutations, { minLength: 1, maxLength: 3 });

test("a mutated quote parses or throws QuoteError", async () => {
  await fc.assert(
    fc.property(someMutations, (each) => {
      expectRefusal(QuoteError, () => readPck(parseQuote(each.reduce(mutateBytes, quote))));
    }),
    runs(1_000),
  );
});

test("random bytes are rejected as a quote", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 2_000 }), (bytes) => {
      expect(() => parseQuote(bytes)).toThrow(QuoteError);
    }),
    runs(500),
  );
});

test("a mutated certificate or revocation list parses or is rejected cleanly", async () => {
  const [leaf, issuer] = readPck(parseQuote(quote)).chain;
  if (leaf === undefined || issuer === undefined) expect.fail("a chain of two at least");
  await fc.assert(
    fc.property(someMutations, (each) => {
      const bytes = each.reduce(mutateBytes, new Uint8Array(leaf.x509.raw));
      expectRefusal(CertificateError, () => readCertificate(bytes));
      expectRefusal(CertificateError, () => readRevocationList(bytes, issuer));
    }),
    runs(1_000),
  );
});

const event = fc.record({
  imr: fc.integer({ min: 0, max: 3 }),
  event_type: fc.constantFrom(0x08000001, 1, 0xffff_ffff),
  digest: fc.constantFrom("", "ab".repeat(48), "ab".repeat(32), "a"),
  event: fc.constantFrom(
    ...[
      "app-id",
      "compose-hash",
      "instance-id",
      "os-image-hash",
      "key-provider",
      "system-ready",
      "",
    ],
  ),
  event_payload: fc
    .uint8Array({ maxLength: 40 })
    .map((bytes) => Buffer.from(bytes).toString("hex")),
});

test("a mutated event log parses or throws QuoteError", async () => {
  await fc.assert(
    fc.property(
      fc.array(event, { maxLength: 6 }),
      fc.array(jsonMutations, { maxLength: 3 }),
      (log, each) => {
        const text = JSON.stringify(each.reduce(mutateJson, log)) ?? "";
        expectRefusal(QuoteError, () => readEventLog(text));
      },
    ),
    runs(1_500),
  );
});

test("any text parses as an event log or throws QuoteError", async () => {
  const deep = fc
    .integer({ min: 1, max: 50_000 })
    .map((depth) => "[".repeat(depth) + "]".repeat(depth));
  await fc.assert(
    fc.property(fc.oneof(fc.json(), fc.string({ unit: "binary" }), deep), (text) => {
      expectRefusal(QuoteError, () => readEventLog(text));
    }),
    runs(500),
  );
});

test("a mutated proof parses or throws QuoteError", async () => {
  const proof: BootProof = {
    wallet: memberId(`0x${"a1".repeat(20)}`),
    bootKey: bootKey("22".repeat(32)),
    tlsKey: "75".repeat(32),
    blockNumber: "7",
    blockHash: `0x${"0b".repeat(32)}`,
    quote: Buffer.from(quote).toString("hex"),
    eventLog: "[]",
    signature: `0x${"51".repeat(64)}1b`,
    keyProof: createKeyProof(),
  };
  expectRefusal(QuoteError, () => parseEvidence(proof));
  await fc.assert(
    fc.property(fc.array(jsonMutations, { minLength: 1, maxLength: 3 }), (each) => {
      expectRefusal(QuoteError, () =>
        parseEvidence(each.reduce<unknown>(mutateJson, proof) as BootProof),
      );
    }),
    runs(600),
  );
});
