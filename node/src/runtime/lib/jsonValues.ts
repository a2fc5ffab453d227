/** Estimates how long JSON takes to parse, which depends on the number of values rather than bytes. */

/**
 * The number of values in a JSON text, or slightly more: each value is at the start of the text, or follows a comma, an
 * opening bracket or an opening brace. Parsing sixteen megabytes of brackets blocks a process for seconds, longer than
 * a leader may be silent. Counting them takes a few milliseconds.
 */
export function countJsonValues(text: Uint8Array): number {
  let count = 1;
  for (const byte of text) if (byte === comma || byte === bracket || byte === brace) count += 1;
  return count;
}

const [comma, bracket, brace] = Buffer.from(",[{");
