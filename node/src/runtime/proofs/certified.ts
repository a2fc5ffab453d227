/**
 * The part that receipts and proofs have in common: a checkpoint and its signatures. The listed
 * signers are only informative. A verifier takes them from the signatures and the roster.
 */
import { z } from "zod";

const hexBytes = (digits: RegExp) => z.templateLiteral(["0x", z.string().regex(digits)]);
export const hexSchema = (bytes: number) => hexBytes(new RegExp(`^[0-9a-f]{${2 * bytes}}$`));
export const bytesSchema = hexBytes(/^(?:[0-9a-f]{2})+$/);
export const hashSchema = hexSchema(32);
const address = hexSchema(20);
export const positiveIntSchema = z.number().int().positive();

const signature = z.strictObject({
  slot: z.number().int().min(0).max(255),
  wallet: address,
  /** EIP-712 `Checkpoint` over the contract's domain, 65 bytes. */
  signature: hexSchema(65),
});

export const certifiedShape = {
  chainId: positiveIntSchema,
  contract: address,
  checkpoint: z.strictObject({
    beginning: hashSchema,
    index: positiveIntSchema,
    logRoot: hashSchema,
    stateHash: hashSchema,
  }),
  signatures: z
    .array(signature)
    .readonly()
    .refine(isAscending, { error: "expected ascending slots, each once" }),
};

const certifiedSchema = z.object(certifiedShape);
export type Certified = Readonly<z.infer<typeof certifiedSchema>>;

function isAscending(signatures: readonly { readonly slot: number }[]): boolean {
  return signatures.every(
    ({ slot }, index) => index === 0 || slot > (signatures[index - 1]?.slot ?? slot),
  );
}

/** The `logRoot` of a rescue (backup/rescue.ts). Its state may have entries after the checkpoint's index. */
export const noLogRoot = `0x${"0".repeat(64)}` as const;
