/** Writes the files of a run: `report.json`, and the observations as JSON Lines. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeLines } from "../history.ts";
import { describeTarget, type PlannedFault } from "../schedule/schedule.ts";
import { decideVerdict, type Report } from "./summary.ts";
import { countPerSecond, measureAvailability, measureRecoveries } from "./tally.ts";

/** @returns what `report.json` holds */
export function writeReport(folder: string, report: Report): object {
  const { evidence, samples, lengthNs, judgement, seed, nodes, notes } = report;
  const { operations, store, longReads, readsAfterPuts, tenures, ...others } = evidence;
  const { jobs, entries, strikes, deployment, ...rest } = others;
  const content = {
    verdict: decideVerdict(judgement),
    seed,
    nodes: nodes.map(({ name, url }) => ({ name, url })),
    lengthNs,
    ...judgement,
    ...measureAvailability(operations, lengthNs),
    recoveries: measureRecoveries(operations, strikes),
    schedule: plainSchedule(report.schedule),
    strikes,
    seconds: countPerSecond(operations, lengthNs),
    samples,
    ...rest,
    notes,
  };
  writeFileSync(join(folder, "report.json"), `${JSON.stringify(content, null, 2)}\n`);
  const changes = [...store.observed].map(([revision, revisionChanges]) => ({
    revision,
    ...revisionChanges,
  }));
  const lines = {
    history: operations,
    transactions: store.operations,
    leases: store.leases,
    changes,
    longReads,
    readsAfterPuts,
    locks: tenures,
    ...jobs.records,
    deployment: deployment?.requests ?? [],
    log: entries,
  };
  for (const [name, records] of Object.entries(lines))
    writeLines(join(folder, `${name}.jsonl`), records);
  return content;
}

export function plainSchedule(schedule: readonly PlannedFault[]): readonly object[] {
  return schedule.map(({ fault, ...planned }) => {
    return { ...planned, fault: fault.name, target: describeTarget(planned) };
  });
}
