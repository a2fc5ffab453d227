/**
 * Runs the core without one rule, in a separate process, until an invariant breaks.
 *
 *     node attempt.ts <an AttemptTask as JSON>
 *
 * The core is not prepared for this: its source is changed as Node loads it. Prints a `Finding` as JSON.
 */
import { anchorRules } from "./anchors.ts";
import { findSeed, type Rule, type Run } from "./rule.ts";
import { findRule } from "./rules.ts";
import { switchOff } from "./switchOff.ts";

export type AttemptTask = {
  /** The name of the rule to switch off. */
  readonly without: string;
  /** This run is tried first. */
  readonly known: Run | null;
  /** Whether to continue with all other runs if that one breaks nothing. */
  readonly isSearch: boolean;
  /** Whether the core still checks its own steps. */
  readonly keepsAssertions?: boolean;
};

/** The broken invariant and the run that broke it; null if none did. */
export type Finding = { readonly caughtBy: Run; readonly invariant: string } | null;

const seedCount = 500;

async function find(
  rule: Rule,
  { known, isSearch, keepsAssertions }: AttemptTask,
): Promise<Finding> {
  switchOff(rule, keepsAssertions);
  // Only now: these modules import the core, so the rule must be off before.
  const [
    { isLiveness, simulate },
    { profiles },
    { play, schedules: common },
    { ruleSchedules },
    { explore },
    { begin, schedules: explored },
    { boundsOf },
    { attacks, playAttack },
  ] = await Promise.all([
    import("../simulate.ts"),
    import("../profiles.ts"),
    import("../schedules/schedules.ts"),
    import("./schedules.ts"),
    import("../explorer/explore.ts"),
    import("../explorer/schedules.ts"),
    import("../explorer/option.ts"),
    import("../allHosts/schedules/schedules.ts"),
  ]);
  const schedules = { ...common, ...ruleSchedules };

  function findBrokenInvariant(by: Run): string | undefined {
    const drawn = findSeed(by);
    if (drawn !== null) return simulate(profiles[drawn.profile](drawn.seed)).violation?.invariant;
    const attack = attacks[by];
    if (attack !== undefined) return playAttack(attack).violation?.invariant;
    const [schedule, start] = [schedules[by], explored[by]];
    try {
      if (schedule !== undefined) return play(schedule).violation?.invariant;
      if (start === undefined) return undefined;
      const { violation } = explore(begin(start), boundsOf(start.bounds));
      return violation?.slice(0, violation.indexOf(":"));
    } catch {
      // The schedule did not play out as described. That is not yet a broken invariant.
      return undefined;
    }
  }

  const seeds = Array.from({ length: seedCount }, (_, at) => at + 1);
  const shortSeeds = seeds.flatMap((seed) => [`short seed ${seed}`, `recovery seed ${seed}`]);
  // Schedules come first, because seeds change their meaning with the core.
  // The other rules must show their worth within the fault model of section 1.
  const byAllHosts = anchorRules.includes(rule) ? Object.keys(attacks) : [];
  const others = isSearch
    ? [...byAllHosts, ...Object.keys(schedules), ...Object.keys(explored), ...shortSeeds, ...seeds]
    : [];
  for (const by of [...(known === null ? [] : [known]), ...others]) {
    const invariant = findBrokenInvariant(by);
    // If the core throws, the edit broke it rather than removing a rule. And a cluster that only stops has lost
    // nothing.
    if (invariant === undefined || invariant === "the core does not throw") continue;
    if (rule.threatens === "liveness" || !isLiveness(invariant)) return { caughtBy: by, invariant };
  }
  return null;
}

const task: AttemptTask = JSON.parse(process.argv[2] ?? "null");
console.log(JSON.stringify(await find(findRule(task.without), task)));
