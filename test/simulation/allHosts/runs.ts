/** Runs many seeds in which all hosts collude, and describes the results. */
import { oneLogRevision } from "../contract/checkpoints.ts";
import { runWorkers } from "../workers/runSeeds.ts";
import { type Counts, counted, createCounts } from "./counts.ts";
import type { AllHostsRun } from "./simulate.ts";

type Seeds = {
  readonly first: number;
  readonly last: number | null;
  readonly contractRevision: number;
};
export type WorkerTask = Seeds & { readonly every: number };

/** @param onRun once it returns false, no further run begins */
export function runAllHostsSeeds(
  seeds: Seeds,
  onRun: (run: AllHostsRun) => boolean,
): Promise<AllHostsRun[]> {
  const script = new URL("./worker.ts", import.meta.url);
  return runWorkers(
    script,
    (nth, every): WorkerTask => ({ ...seeds, first: seeds.first + nth, every }),
    onRun,
  );
}

export function sumCounts(runs: readonly AllHostsRun[]): Counts {
  const totals = createCounts();
  for (const { counts } of runs) for (const name of counted) totals[name] += counts[name];
  return totals;
}

export function describeAllHostsRuns(runs: readonly AllHostsRun[]): string {
  const totals = sumCounts(runs);
  const failed = runs.filter(({ violation }) => violation !== null);
  const findings = runs.flatMap((run) =>
    listFindings(run).map((text) => ({ text, seed: run.seed })),
  );
  const lines = [...Map.groupBy(findings, ({ text }) => text)].map(([text, found]) => {
    const seeds = found.map(({ seed }) => seed).sort((a, b) => a - b);
    return `${text}: ${seeds.length} seeds, such as ${seeds.slice(0, 5).join(", ")}`;
  });
  return [
    `${runs.length} seeds, ${failed.length} failed`,
    ...lines,
    counted.map((name) => `${totals[name]} ${name}`).join(", "),
  ].join("\n");
}

function listFindings({ violation, way, assertions }: AllHostsRun): readonly string[] {
  const ended = assertions.map((name) => `the assertion ${name} ended a process`);
  if (way !== null) return [`an anchored entry was lost through ${way}`, ...ended];
  return violation === null ? ended : [`"${violation.invariant}" was violated`, ...ended];
}

export function describeAllHostsFailure({
  seed,
  violation,
  contractRevision,
}: AllHostsRun): string {
  const option =
    contractRevision === oneLogRevision ? "" : ` --contract-revision ${contractRevision}`;
  return `seed ${seed}: ${violation?.detail}\nreplay: npx dstack-cluster sim --all-hosts${option} --seed ${seed} --trace`;
}
