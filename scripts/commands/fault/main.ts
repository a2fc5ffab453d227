/** `fault`: causes one fault, and shows how the cluster reacts. */
import { exitCodes, type Result } from "../../lib/command.ts";
import { elapsed } from "../../lib/elapsed.ts";
import { say } from "../../lib/terminal.ts";
import { becomes } from "../../lib/wait.ts";
import { type Observation, observeNode } from "../../testbed/observation.ts";
import { carryOut } from "./carryOut.ts";
import { parseFaultOptions } from "./cli.ts";
import { openCluster } from "./open.ts";
import { missingIn, outdatedIn } from "./reaction.ts";
import { tableOf } from "./table.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseFaultOptions(args);
  const { action, wait, timeout } = options;
  const steps: string[] = [];
  const tell = (line: string) => {
    steps.push(line);
    say(timed(line));
  };
  const cluster = await openCluster(options, tell);
  const before = await cluster.look();
  const startedMs = performance.now();
  const expected = await carryOut(action, { cluster, before, say: tell });
  const { note } = expected;
  if (note !== null) say(timed(note));
  async function missingFrom(seen: Observation): Promise<string | null> {
    const missing = missingIn(seen, expected);
    if (missing !== null || action.kind !== "take-back") return missing;
    return outdatedIn(seen, (await cluster.chain.mandates()).at(-1) ?? 0);
  }
  const { after, missing } = wait
    ? await reaction(cluster.look, missingFrom, timeout * 1_000)
    : { after: await cluster.look(), missing: null };
  const seen = { fault: action, steps, note, before, after };
  const text = `\n${tableOf(before, after)}\n`;
  if (missing !== null) {
    const error = `the cluster has not settled after ${timeout} s: ${missing}`;
    return { exitCode: exitCodes.notDone, document: { ...seen, error }, text };
  }
  const exitCode = exitCodes.done;
  if (!wait) return { exitCode, document: seen, text };
  const settledMs = Math.round(performance.now() - startedMs);
  const settled = timed(`settled ${(settledMs / 1_000).toFixed(1)} s after`);
  return { exitCode, document: { ...seen, settledMs }, text: `${text}\n${settled}` };
}

/** A look at containers starts four programs. Between two looks only the nodes are asked, until they seem settled. */
const lookEveryMs = 1_000;

/** @returns what was seen last, and what was still missing then */
async function reaction(
  look: () => Promise<Observation>,
  missingFrom: (seen: Observation) => Promise<string | null>,
  timeoutMs: number,
) {
  let after = await look();
  let missing = await missingFrom(after);
  let lookedMs = performance.now();
  await becomes(async () => {
    if (performance.now() - lookedMs < lookEveryMs) {
      const nodes = await Promise.all(after.nodes.map(observeNode));
      if ((await missingFrom({ ...after, nodes })) !== null) return false;
    }
    after = await look();
    lookedMs = performance.now();
    missing = await missingFrom(after);
    return missing === null;
  }, timeoutMs);
  return { after, missing };
}

function timed(line: string): string {
  return `${elapsed()} ${line}`;
}
