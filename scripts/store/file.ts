/**
 * The file format for saved keys: one JSON object per line. The first line names the format, and the last line has the
 * number of keys, which shows whether the file is complete.
 */

import { pipeline } from "node:stream/promises";
import { linesIn, requireFewJsonValues } from "../../node/src/lib/textFile.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { writeNewFile } from "../lib/newFile.ts";
import { type Input, openInput } from "./input.ts";
import { readStart, recogniseFormat } from "./restoreFormats.ts";

/** Key and value in base64, as etcd's JSON has them. */
export type SavedKey = {
  readonly key: string;
  readonly value: string;
  /** The lease that the key was attached to when it was saved. */
  readonly lease?: string;
};

/** Keys that can be read several times. Their values need not fit into memory together. */
export type SavedKeys = Iterable<SavedKey> | AsyncIterable<SavedKey>;

/** @param bytes a string with one character per byte */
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
  { revision, keys }: { readonly revision: string; readonly keys: SavedKeys },
): Promise<number> {
  let count = 0;
  async function* lines(): AsyncGenerator<string> {
    yield toLine({ format, revision });
    for await (const savedKey of keys) {
      yield toLine(savedKey);
      count += 1;
    }
    yield toLine({ keys: count });
  }
  if (file === "-") await pipeline(lines(), process.stdout, { end: false });
  else await writeNewFile(file, lines());
  return count;
}

const toLine = (fields: object): string => `${JSON.stringify(fields)}\n`;

export type SavedFile = { readonly keys: SavedKeys; close(): Promise<void> };

/**
 * Checks the whole file, and keeps it open.
 *
 * @param visit gets each key during the check
 * @throws UsageError if the file is not from `writeSaved`, or not complete
 */
export async function readSaved(
  file: string,
  visit: (saved: SavedKey) => void = () => undefined,
): Promise<SavedFile> {
  const input = await openInput(file).catch((error: unknown) => {
    throw new UsageError(describeError(error));
  });
  const lineOfKey = new Map<string, number>();
  try {
    if (recogniseFormat(await readStart(input)) !== null) {
      throw new UsageError(
        `${file}: it is a backup, a snapshot or encrypted; run \`dstack-cluster restore FILE\`, or pipe decrypted keys into this command`,
      );
    }
    for await (const { saved, number } of readEntries(file, input)) {
      const firstLineNumber = lineOfKey.get(saved.key);
      if (firstLineNumber !== undefined) {
        throw new UsageError(
          `${file}: line ${number}: its key is in line ${firstLineNumber} too; expected each key once`,
        );
      }
      lineOfKey.set(saved.key, number);
      visit(saved);
    }
  } catch (error) {
    await input[Symbol.asyncDispose]();
    throw error;
  }
  lineOfKey.clear();
  const keys = {
    async *[Symbol.asyncIterator]() {
      for await (const { saved } of readEntries(file, input)) yield saved;
    },
  };
  return { keys, close: async () => await input[Symbol.asyncDispose]() };
}

type Line = {
  readonly fields: Partial<SavedKey & { format: string; keys: number }>;
  readonly number: number;
};

async function* readEntries(file: string, input: Input) {
  const lines = readLines(file, input);
  const headerLine = await lines.next();
  if (headerLine.done === true || headerLine.value.fields.format !== format) {
    throw new UsageError(`${file}: expected what \`dstack-cluster store save\` wrote`);
  }
  let previousLine: Line | null = null;
  let count = 0;
  for await (const line of lines) {
    if (previousLine !== null) {
      count += 1;
      yield { saved: parseEntry(file, previousLine), number: previousLine.number };
    }
    previousLine = line;
  }
  if (previousLine?.fields.keys !== count) {
    throw new UsageError(`${file} is incomplete: expected the number of keys on its last line`);
  }
}

async function* readLines(file: string, input: Input): AsyncGenerator<Line, void> {
  try {
    for await (const { text, number } of linesIn(input.read())) {
      yield { fields: parseLine(text, number), number };
    }
  } catch (error) {
    throw new UsageError(`${file}: ${describeError(error)}`);
  }
}

function parseEntry(file: string, { fields, number }: Line): SavedKey {
  const { key, value, lease } = fields;
  const refusal = (reason: string) => new UsageError(`${file}: line ${number}: ${reason}`);
  if (!isBase64(key) || !isBase64(value)) {
    throw refusal("expected a key and a value in base64, with padding");
  }
  if (key === "") throw refusal("expected a key that is not empty");
  return lease === undefined ? { key, value } : { key, value, lease };
}

/** Accepts only the canonical encoding that etcd returns, because a restore compares the encoded texts. */
function isBase64(text: unknown): text is string {
  return typeof text === "string" && Buffer.from(text, "base64").toString("base64") === text;
}

function parseLine(text: string, number: number): object {
  requireFewJsonValues(text);
  try {
    return Object(JSON.parse(text));
  } catch {
    throw new Error(`expected JSON in UTF-8 on each line, which line ${number} is not`);
  }
}
