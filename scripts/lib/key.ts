/** Reads a private key from a key file. */

import { randomBytes } from "node:crypto";
import { writeDurably } from "../../node/src/lib/durableFile.ts";
import { readText } from "../../node/src/lib/textFile.ts";
import { UsageError } from "./command.ts";
import { describeError } from "./failure.ts";
import { printLine } from "./terminal.ts";

/**
 * @returns the 32-byte key as 0x-prefixed hex. If the file does not exist, a new key is written to it.
 * @throws UsageError
 */
export async function loadOrCreateKey(file: string): Promise<string> {
  try {
    const text = readText(file).trim();
    if (/^(0x)?[0-9a-fA-F]{64}$/.test(text)) return `0x${text.replace(/^0x/, "")}`;
    throw new UsageError(`--key ${file}: expected 64 hex digits, in UTF-8`);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") {
      throw new UsageError(`--key ${file}: ${describeError(error).replace(`${file}: `, "")}`);
    }
  }
  const key = `0x${randomBytes(32).toString("hex")}`;
  await writeDurably(file, `${key}\n`, { mode: 0o600, mustBeNew: true });
  printLine(`wrote a new key to ${file}: anyone who has it controls its address`);
  return key;
}
