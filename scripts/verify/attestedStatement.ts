/** Checks that a member's quote attests a statement. */
import { createHash } from "node:crypto";
import { appraiseQuote, type MemberQuote, type QuotePolicy } from "./evidence.ts";

/** The evidence is invalid, and a retry would not change that. */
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
  policy: QuotePolicy,
): Promise<void> {
  const { findings, reportData } = await appraiseQuote(quoted, policy);
  const failures = findings.filter(({ result }) => result === "failed");
  const failure = failures.find(({ missing }) => missing === undefined) ?? failures[0];
  if (failure !== undefined) {
    const ErrorClass = failure.missing === undefined ? DisprovedError : Error;
    throw new ErrorClass(`${failure.check}: expected ${failure.expected}, got ${failure.actual}`);
  }
  const statementHash = createHash("sha256").update(statement).digest("hex");
  if (reportData !== `${statementHash}${"00".repeat(32)}`)
    throw new DisprovedError("its quote attests a different statement");
}
