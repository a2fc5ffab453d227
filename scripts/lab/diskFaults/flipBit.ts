/** Damages one bit of a node's log, its snapshot, or a file of its index or values. */
import { readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { extname, join } from "node:path";
import { dataFileName } from "../../../node/src/storage/storeFiles/dataFile.ts";
import type { Random } from "../../lib/random.ts";

const journalFile = /^(?:\d+\.segment|snapshot)$/;
const setAsideFile = /^(?:\d+\.segment|snapshot)\.damaged(?:\.\d+)?$/;

/**
 * The node must be down.
 *
 * @returns a description of the damaged file and position
 * @throws Error if the folder holds no log
 */
export async function flipBit(folder: string, random: Random): Promise<string> {
  const names = (await readdir(folder)).sort();
  // Remove the damaged files that the node kept after earlier bit flips. In a long run they would fill its disk.
  for (const name of names.filter((fileName) => setAsideFile.test(fileName)))
    await rm(join(folder, name));

  const files = names.filter((name) => journalFile.test(name));
  if (files.length === 0) throw new Error(`${folder} holds neither a segment nor a snapshot`);
  for (const name of names.filter((fileName) => dataFileName.test(fileName))) {
    // A node may have been killed before it wrote to a new file.
    if ((await stat(join(folder, name))).size > 0) files.push(name);
  }
  // Pick the file type first, so that each type is equally likely however many files it has.
  const filesByExtension = Map.groupBy(files, (fileName) => extname(fileName));
  const name = random.pick(
    filesByExtension.get(random.pick([...filesByExtension.keys()].sort())) ?? [],
  );
  const bytes = await readFile(join(folder, name));
  // A segment ends in unused zero bytes, so flip a bit before them.
  const lastUsed = bytes.findLastIndex((byte) => byte !== 0);
  const offset = random.integer(0, Math.max(lastUsed, 0));
  bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << random.integer(0, 7)), offset);
  await writeFile(join(folder, name), bytes, { flag: "r+" });
  return `byte ${offset} of ${name}`;
}
