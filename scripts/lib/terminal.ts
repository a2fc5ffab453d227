/**
 * All human-readable output goes through this file. Much of it comes from nodes, endpoints and files, which must not be
 * able to send control characters to the terminal. Errors may repeat a password or an API key, which is removed here.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { printableLines } from "../../node/src/runtime/lib/printable.ts";
import { createRedactor } from "./redact.ts";
import { observeOutput } from "./runObserver.ts";

/** The reader has closed the pipe or the socket, as `head` does. */
const closedCodes = ["EPIPE", "ECONNRESET"];
let outputError: NodeJS.ErrnoException | null = null;

// A write error must not end a program in the middle of its work: a fault would stay half injected, or `start` would
// leave its processes behind. `flushOutput` reports it afterwards.
process.stderr.on("error", () => undefined);
process.stdout.on("error", (error) => {
  outputError ??= error;
});

type Diversion = {
  /** @param isShown whether the text is on the terminal too */
  log(text: string, isShown: boolean): void;
  onPhase(title: string): void;
};

let diversion: Diversion | null = null;
let isStdoutReserved = false;
let lastOutputMs = 0;
let redact = (text: string): string => text;

/** Keeps the secrets in these arguments and in the environment out of all further output. */
export function hideSecrets(args: readonly string[]): void {
  redact = createRedactor(args, process.env);
}

/** Also hides the secrets in each variable that this text names, such as a Compose file. */
export function hideVariablesNamedIn(text: string): void {
  const names = [...new Set(text.match(/\w+/g))].filter((word) => Object.hasOwn(process.env, word));
  const asOptions = names.map((name) => `--env=${name}`);
  const redactEarlier = redact;
  const redactNamed = createRedactor(asOptions, process.env);
  redact = (output) => redactNamed(redactEarlier(output));
}

/** @param isForJson whether standard output is reserved for the one JSON document that `printJson` prints */
export function reserveStdout(isForJson: boolean): void {
  isStdoutReserved = isForJson;
}

/** Until it is called with null, `printLine` only logs, and reports of progress replace each other on a terminal. */
export function divertOutput(next: Diversion | null): void {
  showStatus("");
  diversion = next;
}

/** The cursor returns to the start of the line. */
function showStatus(text: string): void {
  const { isTTY, columns } = process.stderr;
  if (diversion !== null && isTTY) process.stderr.write(`\x1b[K${text.slice(0, columns - 1)}\r`);
}

/** Prints the heading of a phase of a long command. */
export function printPhase(title: string): void {
  diversion?.onPhase(title);
  printLine(`\n${title}`);
}

/** False once the reader has closed standard output, or a write to it has failed. */
export function isOutputOpen(): boolean {
  return outputError === null;
}

/** The stream on which people read a command's output. */
export function humanStream(): NodeJS.WriteStream {
  return isStdoutReserved ? process.stderr : process.stdout;
}

/** @param text the text to print, without a trailing newline */
export function printLine(text: string): void {
  observeOutput(text);
  lastOutputMs = performance.now();
  // Tabs only move the cursor to the right, so they hide nothing.
  const printable = redact(text).split("\t").map(printableLines).join("\t");
  if (diversion === null) humanStream().write(`${printable}\n`);
  else diversion.log(printable, false);
}

/** When `printLine` or `printError` was last called, by `performance.now()`. */
export function getLastOutputMs(): number {
  return lastOutputMs;
}

/** Prints a report of `progress.ts`, which does not count as the command's output. */
export function printProgress(text: string): void {
  const printable = printableLines(redact(text));
  if (diversion === null) process.stderr.write(`${printable}\n`);
  else showStatus(printable.replaceAll("\n", " "));
}

/** Prints a JSON document. Big integers become strings. */
export function printJson(document: object): void {
  const toPrinted = (_: string, value: unknown) => {
    if (typeof value === "bigint") return `${value}`;
    return typeof value === "string" ? redact(value) : value;
  };
  process.stdout.write(`${printableLines(JSON.stringify(document, toPrinted, 2))}\n`);
}

/** Prints errors, and progress that is never part of the result. */
export function printError(text: string): void {
  observeOutput(text);
  lastOutputMs = performance.now();
  const printable = printableLines(redact(text));
  showStatus("");
  diversion?.log(printable, true);
  process.stderr.write(`${printable}\n`);
}

/**
 * Resolves once all output is written, or the reader has closed the stream.
 *
 * @returns false if standard output was lost for another reason, such as a full disk, which it prints
 */
export async function flushOutput(): Promise<boolean> {
  await flush(process.stdout);
  // A stream emits its error after it has called back.
  await nextTurn();
  const isWritten = outputError === null || closedCodes.includes(outputError.code ?? "");
  if (!isWritten) printError(`error: cannot write to standard output: ${outputError?.message}`);
  await flush(process.stderr);
  return isWritten;
}

function flush(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => stream.write("", () => resolve()));
}
