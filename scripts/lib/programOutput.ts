/** Prepares the output of a job or a container for `printLine`, which escapes the control characters that are left. */

/** The sequences that set colours and styles, erase a line, or hide and show the cursor. */
const decoration = /\p{Cc}(?:\[[0-9;:]*[mK]|\[\?25[hl]|\(B)/gu;

/**
 * Drops colours and styles. A carriage return ends a line, so the states of a progress bar stand below each other, and
 * none can overwrite another.
 */
export function toPlainText(output: string): string {
  return output
    .replaceAll(decoration, (sequence) => (sequence.startsWith("\u001b") ? "" : sequence))
    .split("\n")
    .map((line) => line.split("\r").filter(Boolean).join("\n"))
    .join("\n");
}
