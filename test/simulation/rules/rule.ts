/** A rule of the protocol, and how to remove it from the core. */
import type { Profile } from "../profiles.ts";

/** A replacement in one source file of the core, or of the contract that the simulation runs. */
export type Edit = {
  /** Path relative to node/src/consensus. Paths of the contract begin with `contract/`. */
  readonly file: string;
  /** Must occur exactly once, so that a rule that moved is noticed. */
  readonly find: string;
  readonly replace: string;
};

/**
 * A seed, `short seed N`, `recovery seed N`, or the name of a schedule. A schedule is played by hand, or is a starting point of the
 * explorer.
 */
export type Run = number | string;

/** @returns null if the run is a schedule */
export function findSeed(run: Run): { readonly profile: Profile; readonly seed: number } | null {
  if (typeof run === "number") return { profile: "long", seed: run };
  const [, profile, seed] = /^(\w+) seed (\d+)$/.exec(run) ?? [];
  return profile === "short" || profile === "recovery" ? { profile, seed: Number(seed) } : null;
}

export type Rule = {
  /** The rule in the protocol's words. */
  readonly name: string;
  /** The section of protocol.md. */
  readonly section: string;
  /** These switch off only this rule. There are several if a second check backs up the first. */
  readonly edits: readonly Edit[];
  /** The purpose of the rule. Without a safety rule, an invariant of safety must break. */
  readonly threatens: "safety" | "liveness";
};

/**
 * Returns the source without the rule.
 *
 * @throws Error naming rule and file if the text of an edit does not occur exactly once
 */
export function without(
  { name, edits }: Pick<Rule, "name" | "edits">,
  file: string,
  source: string,
): string {
  let changed = source;
  for (const { find, replace } of edits.filter((edit) => edit.file === file)) {
    const occurrences = changed.split(find).length - 1;
    if (occurrences !== 1) {
      throw new Error(
        `rule "${name}": expected exactly one occurrence in ${file} of ` +
          `${JSON.stringify(find)}, found ${occurrences}`,
      );
    }
    // A function, because a replacement text may contain patterns such as $&.
    changed = changed.replace(find, () => replace);
  }
  return changed;
}
