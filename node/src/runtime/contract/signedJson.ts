/** JSON that a member's wallet has signed for one purpose: the signature, a line break, and the text. */
import { hash } from "node:crypto";
import { z } from "zod";
import { type MemberId, memberId } from "../../consensus/state/ids.ts";

export type Signer = {
  /** The address of the wallet that `sign` uses. */
  readonly self: MemberId;
  readonly sign: (digest: Uint8Array) => string;
  /** Returns null if the signature is not valid. */
  readonly recover: (digest: Uint8Array, signature: string) => MemberId | null;
};

/** The schema for a bigint, which `signJson` writes as decimal text. */
export const decimalSchema = z
  .string()
  .regex(/^\d{1,78}$/)
  .transform(BigInt);

export const walletSchema = z.string().transform(memberId);
export const machineSchema = z.object({
  composeHash: z.string(),
  deviceId: z.string(),
  osImageHash: z.string().nullable(),
});
export const admissionSchema = z.object({
  appId: z.string(),
  kmsRoot: walletSchema,
  laterKmsRoots: z.array(walletSchema),
  kmsGeneration: z.number(),
  appEpochs: z.object({ oldest: z.number(), current: z.number() }).optional(),
  composeHashAllowed: z.boolean(),
  deviceAllowed: z.boolean(),
  osImageAllowed: z.boolean(),
  osImagesRestricted: z.boolean(),
  tcbUpToDateRequired: z.boolean(),
});
export const blockSchema = z.object({
  number: decimalSchema,
  hash: z.string().regex(/^0x[0-9a-f]{64}$/i),
  timestampMs: z.number().nonnegative(),
});

/** @param purpose one line; it is signed, but is not part of the result */
export function signJson({ sign }: Signer, purpose: string, value: object): string {
  const text = stringifyWithBigints(value);
  return `${sign(toDigest(purpose, text))}\n${text}`;
}

/** @returns undefined unless `wallet` has signed this JSON for this purpose */
export function readSignedJson(
  { recover }: Signer,
  { purpose, wallet }: { readonly purpose: string; readonly wallet: MemberId },
  signed: string,
): unknown {
  const [signature = "", text = ""] = signed.split("\n");
  if (recover(toDigest(purpose, text), signature) !== wallet) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export function stringifyWithBigints(value: object): string {
  return JSON.stringify(value, (_, part: unknown) => (typeof part === "bigint" ? `${part}` : part));
}

/** Transactions and all other statements of a wallet are hashed with Keccak, so none of them has such a digest. */
function toDigest(purpose: string, text: string): Uint8Array {
  return hash("sha256", `${purpose}\n${text}`, "buffer");
}
