/**
 * A receipt proves that an entry is in the log, for clients that trust the contract's roster but no
 * single node (protocol.md, "Checkpoints").
 *
 * The entry's hash is SHA-256(prevHash ‖ entry). `path` leads from it to the root of the
 * tree over the log up to the checkpoint, which a quorum of the roster signed. `term` and
 * the listed signers are only informative: a verifier takes them from the entry's bytes,
 * the signatures and the roster.
 */
import { z } from "zod";
import { bytesSchema, certifiedShape, hashSchema, positiveIntSchema } from "./certified.ts";

/** RFC 9162 paths grow by one hash as the log doubles; an index is below 2^53. */
const pathLengthMax = 53;

export const receiptSchema = z.strictObject({
  format: z.literal(1),
  ...certifiedShape,
  index: positiveIntSchema,
  term: positiveIntSchema,
  /** The entry's bytes, in the layout of consensus/state/entry.ts. */
  entry: bytesSchema,
  prevHash: hashSchema,
  /** From the leaf to the root. */
  path: z.array(hashSchema).max(pathLengthMax).readonly(),
});

export type Receipt = Readonly<z.infer<typeof receiptSchema>>;
