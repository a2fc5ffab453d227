/** Runs every nth seed, and reports each run to the parent process. */
import type { WorkerTask } from "./runs.ts";
import { simulateAllHosts } from "./simulate.ts";

const { first, last, every, contractRevision }: WorkerTask = JSON.parse(process.argv[2] ?? "null");
process.once("disconnect", () => process.exit());
for (let seed = first; last === null || seed <= last; seed += every) {
  const run = simulateAllHosts(seed, { contractRevision });
  await new Promise<void>((resolve) => process.send?.(run, () => setImmediate(resolve)));
}
process.disconnect?.();
