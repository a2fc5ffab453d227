/** Checks what a member's machine vouches for. */
import { createHash } from "node:crypto";
import { appraiseQuote, type Quoted, type QuoteStandards } from "./evidence.ts";

/** The evidence does not hold, and would not at another time. */
export class DisprovedError extends Error {
  readonly outcome = "definite";
}

/**
 * @throws (by rejecting) DisprovedError with the objection to the quote, or because it is over another text; Error if
 *   there was no collateral to judge it by
 */
export async function expectVouched(
  word: string,
  quoted: Quoted,
  standards: QuoteStandards,
): Promise<void> {
  const { findings, reportData } = await appraiseQuote(quoted, standards);
  const wrong = findings.find(({ result }) => result === "failed");
  if (wrong !== undefined) {
    const Kind = wrong.check === "collateral" ? Error : DisprovedError;
    throw new Kind(`${wrong.check}: expected ${wrong.expected}, got ${wrong.actual}`);
  }
  const own = createHash("sha256").update(word).digest("hex");
  if (reportData !== `${own}${"00".repeat(32)}`)
    throw new DisprovedError("its quote is over another text");
}
