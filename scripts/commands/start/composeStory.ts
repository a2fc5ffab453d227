/**
 * The `story` service of `compose/cluster.yaml`. It prints the nodes' main events, warnings and errors as sentences.
 *
 * Its argument is the folder that holds each node's `LOG_DIR`. Exit codes: 0 stopped, 1 failed, 2 misconfigured.
 */
import { printError, printLine } from "../../lib/terminal.ts";
import { createNarrator } from "../../local/start/narrator.ts";
import { createNodeEventReader } from "../../local/start/nodeEvents.ts";

const pollMs = 100;
const misconfiguredExitCode = 2;

process.once("SIGTERM", () => process.exit(0));
const [folder] = process.argv.slice(2);
if (folder === undefined) {
  printError("An argument is missing: expected the folder of the nodes' logs");
  process.exitCode = misconfiguredExitCode;
} else {
  const readEvents = createNodeEventReader(folder, performance.timeOrigin);
  const narrate = createNarrator();
  setInterval(() => {
    for (const line of readEvents().flatMap(narrate)) printLine(line);
  }, pollMs);
}
