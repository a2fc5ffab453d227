/** What a seed stands for: a wish, an owner, and the mishaps on the way. */
import { createRandom, type Random } from "../../../../scripts/lib/random.ts";
import { type BadRelease, defects } from "../bed/defects.ts";
import type { DeadHost, Start } from "../bed/deployBed.ts";
import type { Kill } from "../bed/process.ts";

type Wish = "create" | "upgrade" | "replace" | "grow" | "new image" | "recover" | "go back";

export type Mishap = {
  /** Before the first run, after the first kill, or during the first delay. */
  readonly moment: "start" | "kill" | "delay";
} & (
  | { readonly kind: "dead host"; readonly machine: MachineChoice; readonly how: DeadHost }
  | { readonly kind: "full machine"; readonly machine: MachineChoice }
  | { readonly kind: "delisted image" }
  | { readonly kind: "old boot error" }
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
  /** If there is one, it is deployed first, and the wish is the release before it. */
  readonly badDeploy?: BadDeploy;
};

export type BadDeploy = Pick<BadRelease, "defect" | "seed"> & {
  /** Whether the defect shows only after that `deploy` has ended. */
  readonly isLate: boolean;
  readonly kill: Kill | null;
  /** How far a timelock's removal of the good hash gets, if `deploy` asks for it. */
  readonly removal: "unscheduled" | "scheduled" | "executed";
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
const changeCounts = {
  create: 24,
  upgrade: 5,
  replace: 8,
  grow: 12,
  "new image": 5,
  recover: 16,
  "go back": 5,
};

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
  // From its own stream, so that the kept seeds keep their meaning.
  const extra = createRandom(seed).fork(2);
  const oldErrors: readonly Mishap[] = extra.chance(0.5)
    ? [{ moment: extra.pick(moments), kind: "old boot error" }]
    : [];
  return {
    wish,
    owner,
    ...random.pick(sizes),
    loss: random.chance(0.35) ? "deleted" : drawDeadHost(random),
    losesAll: random.chance(0.6),
    victim: random.integer(0, 59),
    mishaps: oldErrors.concat(
      Array.from({ length: random.pick([0, 1, 1, 1, 2, 2, 3]) }, () =>
        drawMishap(random, random.pick(moments)),
      ),
    ),
    kills,
    isImpatient: random.chance(0.3),
  };
}

export function drawWayBack(seed: number): Scenario {
  const random = createRandom(seed).fork(1);
  const scenario = drawScenario(seed);
  const wish = random.chance(0.2) ? "create" : "go back";
  const changeCount = changeCounts[wish];
  return {
    ...scenario,
    wish,
    mishaps: random.chance(0.3) ? scenario.mishaps : [],
    kills: [0.3, 0.2].map((chance) =>
      random.chance(chance) ? drawKill(random, changeCount) : null,
    ),
    badDeploy: {
      defect: random.pick(defects),
      seed,
      isLate: random.chance(0.6),
      kill: random.chance(0.3) ? { change: random.integer(1, changeCount), when: "after" } : null,
      removal: random.pick(["unscheduled", "scheduled", "executed"]),
    },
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
