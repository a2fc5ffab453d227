/** Describes a failure: what broke, how to reproduce it, and what led to it. */
import { describeFault } from "../faults/faults.ts";
import type { Scenario } from "../scenarioType.ts";
import { shrink } from "./shrink.ts";

const linesMax = 200;

/** Shrinks the failing scenario first. README.md explains how to read the trace. */
export function reportFailure(scenario: Scenario): string {
  const shrunk = shrink(scenario);
  if (shrunk === null) return `seed ${scenario.seed} does not fail`;
  const { outcome, runs } = shrunk;
  const { faults, faultsMs, clientCount, network, memberCount } = shrunk.scenario;
  const { trace, violation } = outcome;
  const cut = Math.max(trace.length - linesMax, 0);
  return [
    `seed ${scenario.seed}: ${violation?.detail}`,
    `replay: npx dstack-cluster sim ${findOption(scenario)}--seed ${scenario.seed}`,
    `shrunk in ${runs} runs to ${faults.length} of ${scenario.faults.length} faults, ` +
      `${memberCount} members, ${clientCount} clients, ${Math.round(faultsMs)} ms, ` +
      JSON.stringify(network),
    ...faults.map((fault) => `  ${describeFault(fault)}`),
    ...(cut > 0 ? [`(${cut} lines before)`] : []),
    ...trace.slice(cut),
  ].join("\n");
}

function findOption({ recoveries, livenessCheck }: Scenario): string {
  if (recoveries !== undefined) return "--recoveries ";
  return livenessCheck === "only" ? "--liveness " : "";
}
