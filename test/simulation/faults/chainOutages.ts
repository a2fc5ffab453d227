/** Times in which the chain records nothing, and leaders fail meanwhile (protocol.md, section 13). */
import type { Random } from "../../../scripts/lib/random.ts";
import type { Fault } from "./plan.ts";

export const chainOutages = [
  "the chain is halted",
  "all endpoints are down",
  "one endpoint is down",
  "all transactions are lost",
] as const;
export type ChainOutage = (typeof chainOutages)[number];

type Draw = {
  readonly random: Random;
  readonly siteCount: number;
  readonly heartbeatMs: number;
  readonly faultsMs: number;
};

/** The other faults rarely hit a leader during an outage, so these are drawn together. Half of the runs have none. */
export function drawChainOutages(draw: Draw): readonly Fault[] {
  const { random, heartbeatMs, faultsMs } = draw;
  return Array.from({ length: random.pick([0, 0, 1, 2]) }, () => {
    const atMs = faultsMs * random.float();
    const forMs = random.pick([60, 150, 500]) * heartbeatMs;
    const leaderFaults = Array.from({ length: random.integer(1, 3) }, () =>
      drawLeaderFault(draw, atMs + forMs * random.float()),
    );
    return [...drawOutage(draw, { atMs, forMs }), ...leaderFaults];
  })
    .flat()
    .filter(({ atMs }) => atMs < faultsMs);
}

function drawOutage(
  { random, siteCount }: Draw,
  when: { readonly atMs: number; readonly forMs: number },
): readonly Fault[] {
  const outage = random.pick(chainOutages);
  if (outage === "the chain is halted") return [{ kind: "chain-halt", ...when }];
  if (outage === "all transactions are lost") return [{ kind: "transactions-lost", ...when }];
  const sites = Array.from({ length: siteCount }, (_, site) => site);
  const targets = outage === "all endpoints are down" ? sites : [random.pick(sites)];
  return targets.map((target) => ({ kind: "endpoint-away", target, ...when }));
}

function drawLeaderFault({ random, heartbeatMs }: Draw, atMs: number): Fault {
  const forMs = random.pick([15, 40, 100]) * heartbeatMs;
  const target = "leader";
  return random.pick<Fault>([
    { kind: "crash", atMs, target, afterEffects: 0, downMs: forMs, disk: "kept" },
    { kind: "pause", atMs, target, afterEffects: 0, forMs },
    { kind: "isolate", atMs, target, forMs },
    { kind: "step-down", atMs },
  ]);
}
