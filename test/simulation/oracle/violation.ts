import { BrokenInvariant } from "../../../node/src/consensus/assertions/brokenInvariant.ts";

/** Something that a replica or the cluster must never do. Ends the run that found it. */
export class Violation extends Error {
  override readonly name = "Violation";
  /** The invariant in a few words, from protocol.md. */
  readonly invariant: string;

  constructor(invariant: string, detail: string) {
    super(`${invariant}: ${detail}`);
    this.invariant = invariant;
  }
}

/** @returns null unless the error is a violation, or one of the core's own assertions has failed */
export function asViolation(error: unknown): Violation | null {
  if (error instanceof BrokenInvariant)
    return new Violation(`the assertion ${error.invariant} holds`, error.message);
  return error instanceof Violation ? error : null;
}
