/** Checks that a member's quote attests a statement. */
import { createHash } from "node:crypto";
import { appraiseQuote, type MemberQuote, type QuotePolicy } from "./evidence.ts";

/** The evidence does not hold, and would not at another time. */
export class DisprovedError extends Error {
  readonly outcome = "definite";
}

/**
 * Rejects with DisprovedError if the quote fails a check or is over another text, and with Error if there was no
 * collateral to check it with.
 */
export async function requireAttested(
  statement: string,
  quoted: MemberQuote,
  standards: QuotePolicy,
): Promise<void> {
  const { findings, reportData } = await appraiseQuote(quoted, standards);
  const wrong = findings.find(({ result }) => result === "failed");
  if (wrong !== undefined) {
    const Kind = wrong.check === "collateral" ? Error : DisprovedError;
    throw new Kind(`${wrong.check}: expected ${wrong.expected}, got ${wrong.actual}`);
  }
  const own = createHash("sha256").update(statement).digest("hex");
  if (reportData !== `${own}${"00".repeat(32)}`)
    throw new DisprovedError("its quote is over another text");
}
