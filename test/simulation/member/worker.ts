/** Runs the seeds of one task, and reports each run to the parent process. */
import { fixes } from "./fixes.ts";
import type { Task } from "./runs.ts";
import { installSimulatedSystem } from "./system/install.ts";

const { first, last, step, keepsTrace = false, without }: Task = JSON.parse(process.argv[2] ?? "");
process.once("disconnect", () => process.exit());
installSimulatedSystem(fixes.find(({ name }) => name === without) ?? null);
const { simulate } = await import("./simulate.ts").catch((error: unknown) => {
  // The simulated system takes uncaught errors for those of a run.
  console.error(error);
  process.exit(1);
});
for (let seed = first; seed <= last; seed += step) {
  const run = await simulate(seed, keepsTrace);
  await new Promise((resolve) => process.send?.(run, resolve));
}
process.disconnect?.();
