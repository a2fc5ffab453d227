/** Finds variables that nothing reads, but that were probably meant for this program. */

/** Variables with these prefixes are probably meant for this program. Kubernetes sets some, such as `PCCS_PORT`. */
const ownPrefixes =
  /^(?:ANCHOR|ATTESTATION|COLLATERAL|CHECKPOINT|HEARTBEAT|PCCS|QUOTE|REATTEST|REMOVE|SNAPSHOT|SUSPECT|TCB|VOTE)_/;
/** Short names allow fewer typing errors, because many variables of other programs are that close to them. */
const typingErrorsMax = (name: string): number => Math.min(2, Math.floor((name.length - 1) / 3));

export type UnknownVariables = {
  /** Variables that have one of this program's prefixes, and differ from its variable only by a typing mistake. */
  readonly problems: readonly string[];
  /**
   * Variables that resemble one of this program's variables, but may belong to another program in the same environment.
   */
  readonly warnings: readonly string[];
};

/** Without this check, a mistyped name would silently leave the default in force. */
export function findUnknownVariables(
  names: readonly string[],
  known: readonly string[],
): UnknownVariables {
  const problems: string[] = [];
  const warnings: string[] = [];
  for (const name of names) {
    if (known.includes(name)) continue;
    // Truncate the name: all known names are much shorter, and computing the distance takes time in proportion to both
    // lengths.
    const upper = name.slice(0, 64).toUpperCase();
    const isOwn = ownPrefixes.test(upper);
    // Most variables are other programs', and their length alone rules out most candidates.
    const candidates = known.filter(
      (candidate) =>
        isOwn || Math.abs(candidate.length - upper.length) <= typingErrorsMax(candidate),
    );
    if (candidates.length === 0) continue;
    const nearest = candidates
      .map((candidate) => ({ candidate, distance: editDistance(upper, candidate) }))
      .reduce((best, other) => (other.distance < best.distance ? other : best));
    const isMistyped = nearest.distance <= typingErrorsMax(nearest.candidate);
    if (!isMistyped && !isOwn) continue;
    const message = `${name}: unknown variable; did you mean ${nearest.candidate}?`;
    (isOwn && isMistyped ? problems : warnings).push(message);
  }
  return { problems, warnings };
}

/**
 * The Levenshtein distance: the fewest insertions, deletions and
 * replacements from one text to the other.
 */
export function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let line = 1; line <= from.length; line += 1) {
    const nextRow = [line];
    for (let column = 1; column <= to.length; column += 1) {
      const replaceCost = (row[column - 1] ?? 0) + (from[line - 1] === to[column - 1] ? 0 : 1);
      const insertOrDeleteCost = Math.min(row[column] ?? 0, nextRow[column - 1] ?? 0) + 1;
      nextRow.push(Math.min(replaceCost, insertOrDeleteCost));
    }
    row = nextRow;
  }
  return row[to.length] ?? 0;
}
