/** The faults, drawn before the run, so that leaving one out does not change the others. */
import type { Random } from "../../../scripts/lib/random.ts";

/** A site, or that of the leader at the time of the fault. */
export type Target = number | "leader";
export type DiskAfter = "kept" | "lost" | "old";

export type Fault = {
  readonly atMs: number;
  /** It hits the cluster that follows this many recoveries; the first one if omitted. */
  readonly cluster?: number;
} & (
  | {
      readonly kind: "crash";
      readonly target: Target;
      /** Happens between two effects, after this many. */
      readonly afterEffects: number;
      readonly downMs: number;
      readonly disk: DiskAfter;
    }
  /** All sites except `spared` crash at once. */
  | {
      readonly kind: "crash-all";
      readonly spared: readonly number[];
      readonly downMs: number;
      readonly lostDisk: Target | null;
    }
  /** A second process of a member, on a present or old copy of its disk. */
  | {
      readonly kind: "clone";
      readonly target: Target;
      readonly old: boolean;
      readonly lifeMs: number;
    }
  | {
      readonly kind: "pause";
      readonly target: Target;
      readonly afterEffects: number;
      readonly forMs: number;
    }
  /** Members of different groups do not hear each other. */
  | { readonly kind: "partition"; readonly groups: readonly number[]; readonly forMs: number }
  | { readonly kind: "isolate"; readonly target: Target; readonly forMs: number }
  | { readonly kind: "cut"; readonly from: number; readonly to: number; readonly forMs: number }
  | { readonly kind: "loss"; readonly loss: number; readonly forMs: number }
  /** Senders reach another process of this member, if it has several. */
  | { readonly kind: "reroute"; readonly target: number }
  /** One of a member's two processes hears candidates, the other everyone else. */
  | {
      readonly kind: "choose-hearers";
      readonly target: Target;
      readonly candidatesReach: "older" | "newer";
      readonly forMs: number;
    }
  | {
      readonly kind: "slow-disk";
      readonly target: Target;
      readonly writeMs: number;
      readonly forMs: number;
    }
  | { readonly kind: "copy-disk"; readonly target: number }
  | { readonly kind: "clock-jump"; readonly target: Target; readonly byMs: number }
  | { readonly kind: "chain-halt"; readonly forMs: number }
  /** The chain can be read, but no member's transaction reaches it, as if all wallets were empty. */
  | { readonly kind: "transactions-lost"; readonly forMs: number }
  | { readonly kind: "endpoint-away"; readonly target: Target; readonly forMs: number }
  /** Again and again, the endpoint responds to a few requests, and then fails for about `downMs`. */
  | {
      readonly kind: "endpoint-flaps";
      readonly target: Target;
      readonly responsesMax: number;
      readonly downMs: number;
      readonly forMs: number;
    }
  /** The endpoint keeps responding from one block. */
  | { readonly kind: "endpoint-stuck"; readonly target: Target; readonly forMs: number }
  | {
      readonly kind: "endpoint-lags";
      readonly target: Target;
      readonly blocks: number;
      readonly forMs: number;
    }
  | {
      readonly kind: "endpoint-lies";
      readonly target: Target;
      readonly about: "leader" | "roster" | "members" | "anchor" | "recoveries";
      /** Selects one of several lies, and the member that it is about. */
      readonly nth: number;
      /** By how many mandates the shown one is ahead. */
      readonly ahead: number;
      readonly forMs: number;
    }
  /** One node is shown a made-up cluster: see madeUp.ts. */
  | {
      readonly kind: "made-up";
      readonly target: Target;
      readonly disk: "lost" | "old";
      /** The fake views, in order. */
      readonly tales: readonly FakeViewKind[];
      /** Whether the lie shows its own beginning or the contract's as the newest. */
      readonly names: "its own" | "the contract's";
      readonly forMs: number;
      /** `named`: the contract names it leader, and its host claims that its log is also valid. */
      readonly ending: "nothing" | "power-cut" | "leader-crash" | "named";
    }
  | { readonly kind: "reorganise"; readonly depth: number }
  | { readonly kind: "step-down" }
  /** The operator makes the member leave. `staysUp`: the operator never ends its process. */
  | { readonly kind: "leave"; readonly target: Target; readonly staysUp: boolean }
  /** The owner revokes its membership. */
  | { readonly kind: "revoke"; readonly target: Target; readonly staysUp: boolean }
  /** A site without a member starts a node, which registers. */
  | { readonly kind: "join"; readonly target: number; readonly disk: "kept" | "lost" }
  /** Attestation refuses the boots that run at the site. */
  | { readonly kind: "refuse"; readonly target: Target; readonly forMs: number }
  /** The member's transactions are lost: see emptyWallets.ts. */
  | { readonly kind: "empty-wallet"; readonly target: Target; readonly forMs: number }
  /** Its machines never come back. */
  | { readonly kind: "gone"; readonly target: Target }
);

/**
 * Fake views of a cluster of this node alone. `true beginnings`: the view claims that the real beginnings followed its
 * own.
 */
export type FakeViewKind = "cold start" | "genesis" | "true beginnings";

export type FaultKind = Fault["kind"];
export type Weights = readonly (readonly [FaultKind, number])[];

/** Relative frequency of each kind. */
const weights: Weights = [
  ["crash", 12],
  ["crash-all", 3],
  ["clone", 5],
  ["pause", 8],
  ["partition", 6],
  ["isolate", 6],
  ["cut", 6],
  ["loss", 3],
  ["reroute", 4],
  ["choose-hearers", 5],
  ["slow-disk", 3],
  ["copy-disk", 4],
  ["clock-jump", 2],
  ["chain-halt", 2],
  ["endpoint-away", 3],
  ["endpoint-lags", 3],
  ["endpoint-stuck", 3],
  ["endpoint-lies", 3],
  ["reorganise", 4],
  ["step-down", 2],
];
/** Added if members change. */
const changes: Weights = [
  ["join", 8],
  ["leave", 5],
  ["revoke", 2],
];
/** Added if a majority may continue without a member that is gone. */
const losses: Weights = [
  ["gone", 2],
  ["crash-all", 4],
];

type Draw = {
  readonly random: Random;
  /** The number of members at genesis, and of all sites. */
  readonly memberCount: number;
  readonly siteCount: number;
  readonly mayLoseOne: boolean;
  readonly heartbeatMs: number;
  readonly faultsMs: number;
};

/** Each plan uses only some kinds of fault, so the mix differs between seeds. */
export function drawFaults(draw: Draw): readonly Fault[] {
  const { random, heartbeatMs, faultsMs } = draw;
  const known = weights.filter(() => random.chance(0.6));
  const kinds = [
    ...(known.length > 0 ? known : weights),
    ...(draw.siteCount > draw.memberCount ? changes : []),
    ...(draw.mayLoseOne ? losses : []),
  ];
  const bag = kinds.flatMap(([kind, weight]) => Array.from({ length: weight }, () => kind));
  const meanGapMs = random.pick([15, 40, 120]) * heartbeatMs;
  const faults: Fault[] = [];
  let atMs = 20 * heartbeatMs * random.float();
  while (atMs < faultsMs) {
    faults.push(drawFault(random.pick(bag), atMs, draw));
    atMs += -Math.log(1 - random.float()) * meanGapMs;
  }
  return faults;
}

export function drawFault(kind: FaultKind, atMs: number, draw: Draw): Fault {
  const { random, siteCount, heartbeatMs } = draw;
  const site = () => random.integer(0, siteCount - 1);
  const target: Target = random.chance(0.4) ? "leader" : site();
  const forMs = random.pick([3, 15, 40, 100]) * heartbeatMs * (0.5 + random.float());
  const afterEffects = random.chance(0.5) ? 0 : random.integer(1, 40);
  switch (kind) {
    case "crash": {
      const disk = random.pick(["kept", "kept", "kept", "lost", "old"] as const);
      const downMs = random.chance(0.3) ? 1 : forMs;
      return { kind, atMs, target, afterEffects, downMs, disk };
    }
    case "crash-all": {
      const spared = random.chance(0.5) ? [] : [site()];
      const lostDisk = random.chance(0.3) ? site() : null;
      return { kind, atMs, spared, downMs: forMs / 4, lostDisk };
    }
    case "clone":
      return { kind, atMs, target, old: random.chance(0.5), lifeMs: forMs * 4 };
    case "pause":
      return { kind, atMs, target, afterEffects, forMs };
    case "partition": {
      const groups = Array.from({ length: siteCount }, () => random.integer(0, 1));
      return { kind, atMs, groups, forMs };
    }
    case "isolate":
      return { kind, atMs, target, forMs };
    case "cut":
      return { kind, atMs, from: site(), to: site(), forMs };
    case "loss":
      return { kind, atMs, loss: random.pick([0.05, 0.3, 0.7]), forMs };
    case "reroute":
      return { kind, atMs, target: site() };
    case "choose-hearers": {
      const candidatesReach = random.pick(["older", "older", "newer"] as const);
      return { kind, atMs, target, candidatesReach, forMs: forMs * 4 };
    }
    case "slow-disk":
      return { kind, atMs, target, writeMs: heartbeatMs * random.pick([1, 5, 20]), forMs };
    case "copy-disk":
      return { kind, atMs, target: site() };
    case "clock-jump":
      return { kind, atMs, target, byMs: forMs };
    case "join":
      return { kind, atMs, target: site(), disk: random.pick(["kept", "lost"] as const) };
    case "leave":
    case "revoke":
      return { kind, atMs, target, staysUp: random.chance(0.3) };
    case "gone":
      return { kind, atMs, target };
    case "refuse":
    case "empty-wallet":
      return { kind, atMs, target, forMs };
    case "made-up":
      return drawMadeUp(random, { atMs, target, forMs });
    case "step-down":
      return { kind, atMs };
    default:
      return drawChainFault(kind, { atMs, target, forMs, site: site(), random });
  }
}

const fakeViewSequences: readonly (readonly FakeViewKind[])[] = [
  ["cold start"],
  ["cold start"],
  ["cold start", "cold start"],
  ["genesis", "cold start"],
  ["genesis", "true beginnings"],
  ["cold start", "true beginnings"],
];

export function drawMadeUp(
  random: Random,
  when: { readonly atMs: number; readonly target: Target; readonly forMs: number },
): Fault {
  return {
    ...when,
    kind: "made-up",
    disk: random.pick(["lost", "lost", "old"] as const),
    tales: random.pick(fakeViewSequences),
    names: random.pick(["its own", "its own", "the contract's"] as const),
    ending: random.pick(["nothing", "power-cut", "power-cut", "leader-crash", "named"] as const),
  };
}

type ChainFaultKind = Extract<
  FaultKind,
  | "chain-halt"
  | "transactions-lost"
  | "endpoint-away"
  | "endpoint-flaps"
  | "endpoint-lags"
  | "endpoint-stuck"
  | "endpoint-lies"
  | "reorganise"
>;

function drawChainFault(
  kind: ChainFaultKind,
  drawn: {
    readonly atMs: number;
    readonly target: Target;
    readonly forMs: number;
    readonly site: number;
    readonly random: Random;
  },
): Fault {
  const { atMs, target, forMs, site, random } = drawn;
  switch (kind) {
    case "chain-halt":
    case "transactions-lost":
      return { kind, atMs, forMs };
    case "endpoint-away":
    case "endpoint-stuck":
      return { kind, atMs, target, forMs };
    case "endpoint-flaps": {
      const downMs = random.pick([1_000, 5_000, 600_000]);
      return { kind, atMs, target, responsesMax: random.pick([1, 2, 2, 6]), downMs, forMs };
    }
    case "endpoint-lags":
      return { kind, atMs, target, blocks: random.integer(1, 40), forMs };
    case "endpoint-lies": {
      const about = random.pick(["leader", "roster", "members", "anchor"] as const);
      return { kind, atMs, target, about, nth: site, ahead: random.integer(0, 3), forMs };
    }
    case "reorganise":
      return { kind, atMs, depth: random.integer(1, 12) };
    default:
      return kind satisfies never;
  }
}
