/**
 * Removes one clause from the model and from the core, and looks for the harm. Prints a `Finding` as JSON.
 *
 *     node worker.ts <a Task as JSON>
 */
import type { Outcome } from "../allHosts/simulate.ts";
import { findRule } from "../rules/rules.ts";
import { switchOff } from "../rules/switchOff.ts";
import type { Walk } from "./actions.ts";
import { type Clause, clauses } from "./clauses.ts";
import { search } from "./search.ts";

export type Task = { readonly without: Clause; readonly seed: number; readonly walksMax: number };

export type Finding = {
  readonly search: "model" | "all hosts";
  /** The walks or seeds that it has tried. */
  readonly count: number;
  /** The invariant that the search has seen broken; null if it has noticed nothing. */
  readonly harm: string | null;
  /** The model's counterexample, and what has broken when the core without the clause played it. */
  readonly replay: { readonly walk: Walk; readonly violation: Outcome["violation"] } | null;
  /** The processor time of the whole process. */
  readonly seconds: number;
};

/** A seed of `allHosts/` takes about as long as this many walks. */
const walksPerSeed = 300;

async function searchModel({ without, seed, walksMax }: Task): Promise<Omit<Finding, "seconds">> {
  const { walkCount: count, counterexample } = search(seed, without, walksMax);
  if (counterexample === null) return { search: "model", count, harm: null, replay: null };
  const { walk, harm } = counterexample;
  const { compare } = await import("./compare.ts");
  return {
    search: "model",
    count,
    harm,
    replay: { walk, violation: compare(walk, without).violation },
  };
}

async function searchAllHosts({ seed, walksMax }: Task): Promise<Omit<Finding, "seconds">> {
  const { simulateAllHosts } = await import("../allHosts/simulate.ts");
  let count = 0;
  let harm: string | null = null;
  for (; harm === null && count * walksPerSeed < walksMax; count += 1)
    harm = simulateAllHosts(seed + count).violation?.invariant ?? null;
  return { search: "all hosts", count, harm, replay: null };
}

const task: Task = JSON.parse(process.argv[2] ?? "null");
// The rule must be off before the core is imported, so both searches import it late.
switchOff(findRule(clauses[task.without]));
// Rule 17.8 is about batches of entries, which the model lacks.
const finding = await (task.without === "17.8" ? searchAllHosts(task) : searchModel(task));
const { user, system } = process.cpuUsage();
console.log(JSON.stringify({ ...finding, seconds: (user + system) / 1e6 }));
