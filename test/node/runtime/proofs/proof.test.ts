import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  fromProofJson,
  proofSchema,
  toProofJson,
} from "../../../../node/src/runtime/proofs/proof.ts";
import { type Bytes, noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import type { StateProof } from "../../../../node/src/store/stateHash.ts";
import { keyProof } from "../../http/fixture.ts";

const bytes = (minLength: number, maxLength = minLength): fc.Arbitrary<Bytes> =>
  fc
    .uint8Array({ minLength, maxLength })
    .map((each) => toBytes(Buffer.from(each).toString("latin1")));
const count = fc.integer({ min: 1, max: 2 ** 48 - 1 });
const held = fc.record({
  value: bytes(0, 20),
  createRevision: count,
  modRevision: count,
  version: count,
  lease: fc.oneof(fc.constant(noBytes), fc.constant(toBytes("\0\0\0\0\0\0\0\x01"))),
  salt: bytes(16),
});
const stateProof: fc.Arbitrary<StateProof> = fc.record({
  key: bytes(1, 20),
  held: fc.option(held),
  revision: count,
  compacted: fc.nat(),
  siblings: fc.array(bytes(32)),
  neighbour: fc.option(fc.record({ keyHash: bytes(32), recordHash: bytes(32) })),
});

test("a proof with arbitrary bytes survives a round trip", async () => {
  await fc.assert(
    fc.property(stateProof, (proof) => {
      const text = JSON.stringify(toProofJson({ ...keyProof, proof }));
      expect(fromProofJson(proofSchema.parse(JSON.parse(text)))).toEqual(proof);
    }),
  );
});

test("a proof's text field must match its bytes, and is omitted for long values", () => {
  const withKeyText = (text: string) => ({
    ...toProofJson(keyProof),
    key: { base64: "YQ==", text },
  });
  expect(proofSchema.safeParse(withKeyText("a")).success).toBe(true);
  expect(proofSchema.safeParse(withKeyText("b")).success).toBe(false);
  const long = toBytes("x".repeat(5_000));
  const { key } = toProofJson({ ...keyProof, proof: { ...keyProof.proof, key: long } });
  expect(key).toEqual({ base64: Buffer.from(long).toString("base64") });
});
