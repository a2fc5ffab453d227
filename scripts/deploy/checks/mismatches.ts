/** Collects everything that stands in the way of a plan, so that one free run shows it all. */
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";

export type Mismatches = {
  add(texts: readonly string[]): void;
  /** @returns null if `check` fails, whose error then counts as a mismatch */
  attempt<Value>(check: () => Value | Promise<Value>): Promise<Value | null>;
  isEmpty(): boolean;
};

/** @throws one error with a line for each mismatch; a UsageError if the first was one */
export async function withMismatches<Value extends object>(
  work: (mismatches: Mismatches) => Promise<Value>,
): Promise<Value> {
  const errors: unknown[] = [];
  const mismatches: Mismatches = {
    add: (texts) => void errors.push(...texts.map((text) => new Error(text))),
    async attempt(check) {
      try {
        return await check();
      } catch (error) {
        errors.push(error);
        return null;
      }
    },
    isEmpty: () => errors.length === 0,
  };
  const value = await mismatches.attempt(() => work(mismatches));
  if (value !== null && errors.length === 0) return value;
  const [cause] = errors;
  if (errors.length === 1) throw cause;
  const message = [...new Set(errors.map(describeError))].join("\nerror: ");
  throw new (cause instanceof UsageError ? UsageError : Error)(message, { cause });
}
