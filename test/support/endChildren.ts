/**
 * Ends the programs that a test has started, if the test is interrupted. Its `afterAll` does not run then, and Ctrl-C
 * does not reach a cluster, whose programs have their own process groups.
 */
import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";

const running = new Set<ChildProcess>();

subscribe("child_process", (message) => {
  const { process: child } = message as { readonly process: ChildProcess };
  child.once("spawn", () => running.add(child));
  child.once("exit", () => running.delete(child));
});

function endAll(): void {
  for (const child of running) {
    child.kill("SIGTERM");
    // The test may have paused it.
    child.kill("SIGCONT");
  }
}

process.once("exit", endAll);
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.once(signal, () => {
    endAll();
    process.kill(process.pid, signal);
  });
}
