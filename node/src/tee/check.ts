/** One check of an appraisal, with the expected value and the actual one. */
import { rejected } from "./quote/quote.ts";

/** One line of a table: what was checked, what was expected, what was found. */
export type Check = {
  readonly name: string;
  readonly ok: boolean;
  readonly expected: string;
  readonly actual: string;
};

export function check(name: string, expected: string, actual: string): Check {
  return { name, ok: expected === actual, expected, actual };
}

/** @throws QuoteError quote.rejected for the first check that failed */
export function requireAllPassed(checks: readonly Check[]): void {
  const failed = checks.find(({ ok }) => !ok);
  if (failed !== undefined) throw rejected(failed.name, failed);
}
