/**
 * The file `omissions.json`: which members the contract's cold starts went on without (consensus/state/omissions.ts).
 *
 * Without the file, a cold start after interrupted ones may wait for a suspended member. Nothing else depends on it, so
 * it is not an error if it cannot be read or written. It needs no checksum, because a damaged hash or wallet matches nothing.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import type { Omission } from "../consensus/effect.ts";
import { hash, memberId } from "../consensus/state/ids.ts";
import type { Log } from "../runtime/ports.ts";
import type { Disk } from "./disk.ts";

const fileName = "omissions.json";
const format = 1;
const schema = z.object({
  format: z.literal(format),
  omissions: z.array(
    z.object({
      beginning: z.string().transform(hash),
      members: z.array(z.string().transform(memberId)),
    }),
  ),
});

export function readOmissions(directory: string, log: Log): readonly Omission[] {
  const path = join(directory, fileName);
  if (!existsSync(path)) return [];
  try {
    return schema.parse(JSON.parse(readFileSync(path).toString())).omissions;
  } catch {
    log.warn(
      { path },
      "this file cannot be read: if the last cold starts were interrupted, the next may wait for a suspended member",
    );
    return [];
  }
}

/** Tries once. Never rejects, so that a full disk does not hold up the cold start. */
export async function writeOmissions(
  { disk, directory, log }: { readonly disk: Disk; readonly directory: string; readonly log: Log },
  omissions: readonly Omission[],
): Promise<void> {
  const path = join(directory, fileName);
  try {
    const file = await disk.open(`${path}.new`, "empty");
    await file
      .write(Buffer.from(JSON.stringify({ format, omissions })), 0)
      .finally(() => file.close());
    await disk.rename(file.path, path);
  } catch (error) {
    log.warn({ path, error: String(error) }, "could not record which members a cold start omits");
  }
}
