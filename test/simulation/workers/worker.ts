/** Runs one task, and reports each run to the parent process. */
import { runSeedRange, type SeedRange } from "./seedRange.ts";

const range: SeedRange = JSON.parse(process.argv[2] ?? "null");
// The parent process is gone, so nobody reads the reports.
process.once("disconnect", () => process.exit());
for (const run of runSeedRange(range)) {
  await new Promise<void>((resolve) => process.send?.(run, () => resolve()));
}
process.disconnect?.();
