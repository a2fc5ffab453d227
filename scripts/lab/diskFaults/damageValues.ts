/** Damages chosen values in a node's value files, and no others. The node may be running. */
import { open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { toggleValueMask } from "../../../node/src/storage/storeFiles/valueMask.ts";
import type { Random } from "../../lib/random.ts";

/**
 * Zeroes each value, or flips a bit in it.
 * @param values salt ‖ value of each
 * @returns the number of copies that were damaged
 */
export async function damageValues(
  folder: string,
  values: readonly Buffer[],
  random: Random,
): Promise<number> {
  let count = 0;
  for (const name of (await readdir(folder)).filter((each) => each.endsWith(".values"))) {
    await using file = await open(join(folder, name), "r+").catch(
      (error: NodeJS.ErrnoException) => {
        // Cleaning has deleted the file meanwhile.
        if (error.code === "ENOENT") return null;
        throw error;
      },
    );
    if (file === null) continue;
    const bytes = await file.readFile();
    for (const value of [...values, ...values.map(toggleValueMask)]) {
      const offset = bytes.indexOf(value);
      if (offset < 0) continue;
      const flipped = Buffer.of(bytes.readUInt8(offset) ^ 1);
      const damage = random.chance(0.5) ? flipped : Buffer.alloc(value.length);
      await file.write(damage, 0, damage.length, offset);
      count += 1;
    }
  }
  return count;
}
