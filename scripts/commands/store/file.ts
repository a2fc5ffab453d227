/**
 * Keys in a file: JSON, one a line. The first line names the format, and the last has the number of keys, which shows
 * whether the file is complete.
 */

import { once } from "node:events";
import { createReadStream, createWriteStream } from "node:fs";
import { rm } from "node:fs/promises";
import { linesIn } from "../../../node/src/textFile.ts";
import { UsageError } from "../../lib/command.ts";
import { reasonOf } from "../../lib/failure.ts";

/** Key and value in base64, as etcd's JSON has them. */
export type Saved = {
  readonly key: string;
  readonly value: string;
  /** The lease that the key had, and would have ended with. */
  readonly lease?: string;
};

/** @param bytes one character a byte */
export function base64(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString("base64");
}

const format = "dstack-cluster store, version 1";

/**
 * @param file `-` is the standard output
 * @returns the number of keys
 * @throws UsageError if there is such a file already
 */
export async function writeSaved(
  file: string,
  {
    revision,
    keys,
  }: { readonly revision: string; readonly keys: AsyncIterable<Saved> | Iterable<Saved> },
): Promise<number> {
  const isFile = file !== "-";
  // Only its owner may read it: it holds secrets in clear.
  const to = isFile ? createWriteStream(file, { flags: "wx", mode: 0o600 }) : process.stdout;
  if (isFile) {
    await once(to, "open").catch((error: unknown) => {
      const reason = reasonOf(error).replace(/; expected .*/, "");
      throw new UsageError(`expected a new file: ${reason}`);
    });
  }
  const write = async (line: object): Promise<void> => {
    if (!to.write(`${JSON.stringify(line)}\n`)) await once(to, "drain");
  };
  try {
    await write({ format, revision });
    let count = 0;
    for await (const each of keys) {
      await write(each);
      count += 1;
    }
    await write({ keys: count });
    if (isFile) await new Promise<void>((resolve) => to.end(resolve));
    return count;
  } catch (error) {
    if (isFile) await rm(file);
    throw error;
  }
}

/** @throws UsageError if the file is not from `writeSaved`, or not complete */
export async function readSaved(file: string): Promise<readonly Saved[]> {
  const input = file === "-" ? process.stdin : createReadStream(file);
  const lines: Partial<Saved & { format: string; keys: number }>[] = [];
  const numbers: number[] = [];
  if (file !== "-") {
    await once(input, "open").catch((error: unknown) => {
      throw new UsageError(reasonOf(error));
    });
  }
  try {
    for await (const { text, number } of linesIn(input)) {
      lines.push(lineOf(text, number));
      numbers.push(number);
    }
  } catch (error) {
    throw new UsageError(`${file}: ${reasonOf(error)}`);
  }
  const [first, last] = [lines.shift(), lines.pop()];
  if (first?.format !== format) {
    throw new UsageError(`${file}: expected what \`dstack-cluster store save\` wrote`);
  }
  if (last?.keys !== lines.length) {
    throw new UsageError(`${file} is not whole: expected its last line to count its keys`);
  }
  const lineOfKey = new Map<string, number | undefined>();
  for (const [at, { key, value }] of lines.entries()) {
    const number = numbers[at + 1];
    const refusal = (why: string) => new UsageError(`${file}: line ${number}: ${why}`);
    if (!isBase64(key) || !isBase64(value)) {
      throw refusal("expected a key and a value in base64, with padding");
    }
    if (key === "") throw refusal("expected a key that is not empty");
    if (lineOfKey.has(key)) {
      throw refusal(`its key is in line ${lineOfKey.get(key)} too; expected each key once`);
    }
    lineOfKey.set(key, number);
  }
  return lines as readonly Saved[];
}

/** Only the one spelling that etcd answers with: a restore compares texts. */
function isBase64(text: unknown): text is string {
  return typeof text === "string" && Buffer.from(text, "base64").toString("base64") === text;
}

function lineOf(text: string, number: number): object {
  try {
    return Object(JSON.parse(text));
  } catch {
    throw new Error(`expected JSON on each line, which line ${number} is not`);
  }
}
