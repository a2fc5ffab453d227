/**
 * The file `last-signed`, format 1: JSON after its length (4). Up to 0.7.0, replaced versions of keys followed, which
 * are no longer read.
 */
import { z } from "zod";
import { reader, readText, writer, writeText, writtenSoFar } from "../../store/codec.ts";
import { headerSchema } from "./format.ts";

const markSchema = headerSchema.pick({ certified: true, genesis: true, block: true }).extend({
  index: z.int().nonnegative(),
  timeMs: headerSchema.shape.time,
});
const fileSchema = markSchema.extend({ format: z.literal(1) });

/** The entry that a quorum has signed, and the contract as the member saw it then. */
export type SignedMark = Readonly<z.output<typeof markSchema>>;

export function encodeSignedMark(mark: SignedMark): Uint8Array {
  const output = writer();
  // A member that goes back to 0.7.0 ignores a file without `moment`, and would not notice a shortened log.
  const moment = { data: 0, system: 0, compacted: 0 };
  writeText(output, JSON.stringify({ format: 1, ...mark, moment }));
  return writtenSoFar(output);
}

/** The file has the index twice, which reveals damage. @returns null if the bytes are damaged, or have a later format */
export function decodeSignedMark(bytes: Uint8Array): SignedMark | null {
  try {
    const mark = fileSchema.parse(JSON.parse(readText(reader(bytes))));
    return mark.index === mark.certified.checkpoint.index ? mark : null;
  } catch {
    return null;
  }
}
