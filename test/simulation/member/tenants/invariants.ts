/** The names of the invariants that runs with tenants check. This file imports no code of the node, so fixes.ts can use it. */
export const nothingLeaks = "the operator obtains no private value";
export const guardsHold = "root cannot write a guarded table";
export const ownersAreApart = "one owner's writes never make another's fail";
export const threeGuesses = "the vault evaluates no guess after three wrong ones";
export const appliedOnce = "an acknowledged call is applied exactly once";
export const watchResumes = "an app's watch that has missed nothing resumes";
export const watchMissesNothing = "an app's watch gets each event, or is cancelled";
