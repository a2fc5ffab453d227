/**
 * All output for people passes here. Much of it comes from nodes, endpoints and files, and none of
 * that may control the terminal.
 */
import { printableLines } from "../../node/src/runtime/lib/printable.ts";

// A reader that goes away, as `head` does, must not end a program in the middle of its work: a
// fault would stay half done, a starter would leave its processes behind.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);

let isStdoutReserved = false;

/** @param forPrograms whether standard output is reserved for one document, by `printJson` */
export function reserveStdout(forPrograms: boolean): void {
  isStdoutReserved = forPrograms;
}

/** The stream on which people read a command's output. */
export function humanStream(): NodeJS.WriteStream {
  return isStdoutReserved ? process.stderr : process.stdout;
}

/** @param text without the end of its last line */
export function printLine(text: string): void {
  humanStream().write(`${printableLines(text)}\n`);
}

/** Prints what a command is waiting for, but only on a terminal. */
export function printProgress(text: string): void {
  if (!isStdoutReserved && process.stdout.isTTY) printLine(text);
}

/** Prints a JSON document. Big integers become strings. */
export function printJson(document: object): void {
  const plain = (_: string, value: unknown) => (typeof value === "bigint" ? `${value}` : value);
  process.stdout.write(`${printableLines(JSON.stringify(document, plain, 2))}\n`);
}

/** Prints errors, and progress that is never part of the result. */
export function printError(text: string): void {
  process.stderr.write(`${printableLines(text)}\n`);
}

/** Resolves once all output is written, or its reader is gone. */
export async function flushed(): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) {
    await new Promise<void>((resolve) => stream.write("", () => resolve()));
  }
}
