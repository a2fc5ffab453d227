/** What a seed stands for: a wish, an owner, and the mishaps on the way. */
import { createRandom, type Random } from "../../../../../scripts/lib/random.ts";
import type { DeadHost, Start } from "../bed/deployBed.ts";
import type { Kill } from "../bed/process.ts";

type Wish = "create" | "upgrade" | "replace" | "grow" | "new image" | "recover";

export type Mishap = {
  /** Before the first run, after the first kill, or during the first delay. */
  readonly moment: "start" | "kill" | "delay";
} & (
  | { readonly kind: "dead host"; readonly machine: MachineChoice; readonly how: DeadHost }
  | { readonly kind: "full machine"; readonly machine: MachineChoice }
  | { readonly kind: "delisted image" }
  | { readonly kind: "limit"; readonly freeCount: number; readonly mayReadUsage: boolean }
);

/** `isPlanned` chooses among the machines on which a CVM is planned, if there are any. */
export type MachineChoice = { readonly index: number; readonly isPlanned: boolean };

export type Scenario = Required<Start> & {
  readonly wish: Wish;
  /** What has happened to the members that are replaced or recovered. */
  readonly loss: "deleted" | DeadHost;
  /** Whether a recovery follows the loss of all members, or just of a quorum. */
  readonly losesAll: boolean;
  /** Chooses the member to replace. */
  readonly victim: number;
  readonly mishaps: readonly Mishap[];
  /** For each of the first runs. */
  readonly kills: readonly (Kill | null)[];
  /** The operator runs the command again right after a kill, and once before each delay is over. */
  readonly isImpatient: boolean;
};

const wishes: readonly Wish[] = [
  "create",
  "upgrade",
  "replace",
  "replace",
  "grow",
  "new image",
  "recover",
  "recover",
];
const sizes = [
  { machines: 2, members: 3 },
  { machines: 2, members: 3 },
  { machines: 3, members: 3 },
  { machines: 6, members: 3 },
  { machines: 6, members: 3 },
  { machines: 4, members: 5 },
];
/** About how many changes a run makes. */
const changeCounts = { create: 24, upgrade: 5, replace: 8, grow: 12, "new image": 5, recover: 16 };

export function drawScenario(seed: number): Scenario {
  const random = createRandom(seed);
  const wish = random.pick(wishes);
  const owner = random.chance(0.7) ? "timelock" : "account";
  const kills = [0.4, 0.4, 0.2].map((chance) =>
    random.chance(chance) ? drawKill(random, changeCounts[wish]) : null,
  );
  const moments: Mishap["moment"][] = ["start"];
  if (kills[0] !== null) moments.push("kill");
  if (owner === "timelock") moments.push("delay");
  return {
    wish,
    owner,
    ...random.pick(sizes),
    loss: random.chance(0.35) ? "deleted" : drawDeadHost(random),
    losesAll: random.chance(0.6),
    victim: random.integer(0, 59),
    mishaps: Array.from({ length: random.pick([0, 1, 1, 1, 2, 2, 3]) }, () =>
      drawMishap(random, random.pick(moments)),
    ),
    kills,
    isImpatient: random.chance(0.3),
  };
}

/** Early kills are likelier, because a run that stops for a timelock makes few changes. */
function drawKill(random: Random, changeCount: number): Kill {
  const change = Math.floor(random.float() ** 2 * changeCount);
  if (random.chance(0.3)) return { change, reads: Math.floor(300 ** random.float()) };
  return { change: change + 1, when: random.pick(["before", "after", "after"]) };
}

function drawDeadHost(random: Random): DeadHost {
  return { status: random.pick(["running", "stopping", "unknown"]), isOffered: random.chance(0.4) };
}

function drawMishap(random: Random, moment: Mishap["moment"]): Mishap {
  const machine = { index: random.integer(0, 59), isPlanned: random.chance(0.7) };
  return random.pick<Mishap>([
    { moment, kind: "dead host", machine, how: drawDeadHost(random) },
    { moment, kind: "full machine", machine },
    { moment, kind: "full machine", machine },
    { moment, kind: "delisted image" },
    { moment, kind: "limit", freeCount: random.integer(0, 2), mayReadUsage: random.chance(0.5) },
  ]);
}
