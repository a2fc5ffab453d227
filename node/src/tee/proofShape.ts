/** The schema of a boot's proof from any source. */
import { z } from "zod";
import type { BootProof } from "../runtime/attestation.ts";
import { QuoteError } from "./quote/quote.ts";

const hexPattern = (bytes: number, prefix = "") => new RegExp(`^${prefix}[0-9a-f]{${bytes * 2}}$`);
const publicKey = z.string().regex(hexPattern(64, "0x"), "expected 64 bytes of 0x-hex");
const dstackSignature = z.string().regex(/^0x[0-9a-f]{128}0[01]$/, "expected 65 bytes of 0x-hex");

/** As returned by the guest agent. */
export const quotedSchema = z.object({
  quote: z
    .string()
    .max(40_960)
    .regex(/^(?:[0-9a-f]{2})*$/, "expected lower-case hex"),
  eventLog: z.string().max(1_048_576),
});

export const keyProofSchema = z.object({
  derivedPublicKey: publicKey,
  appPublicKey: publicKey,
  appSignature: dstackSignature,
  kmsSignature: dstackSignature,
});

const proofSchema = z.object({
  wallet: z.string().regex(hexPattern(20, "0x"), "expected an address in lower case"),
  bootKey: z.string().regex(hexPattern(32), "expected 32 bytes of hex"),
  tlsKey: z.string().regex(hexPattern(32), "expected 32 bytes of hex"),
  blockNumber: z.string().regex(/^(0|[1-9][0-9]{0,18})$/, "expected a decimal number"),
  blockHash: z.string().regex(hexPattern(32, "0x"), "expected 32 bytes of 0x-hex"),
  ...quotedSchema.shape,
  signature: z.string().regex(/^0x[0-9a-f]{128}1[bc]$/, "expected 65 bytes of 0x-hex"),
  keyProof: keyProofSchema,
});

/**
 * Reads the proof from what somebody sent, without any other fields.
 *
 * @throws QuoteError quote.malformed
 */
export function readProof(sent: unknown): BootProof {
  const checked = proofSchema.safeParse(sent);
  if (checked.success) return checked.data as BootProof;
  const reason = checked.error.issues
    .map(({ path, message }) => `${path.join(".")}: ${message}`)
    .join("; ");
  throw new QuoteError({ code: "quote.malformed", reason }, `not a boot proof: ${reason}`);
}
