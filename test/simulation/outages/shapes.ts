/** Outages that last until someone repairs them. Each shape begins one, with details that the seed draws. */
import type { Random } from "../../../scripts/lib/random.ts";
import { counterAdapter, submitTo } from "../clients/gateway.ts";
import type { Stage } from "../stage.ts";
import { every } from "../world/world.ts";

export type Outage = {
  readonly stage: Stage;
  readonly random: Random;
  /** All sites, in a random order. */
  readonly sites: readonly number[];
  /** False once the outage has been repaired. */
  readonly isOn: () => boolean;
};

type Shape = {
  readonly sizes: readonly number[];
  /** The transactions that one wallet may pay for in 40 minutes. The funds from `deploy` last for about 170. */
  readonly paidMax: number;
  begin(outage: Outage): void;
};

export const shapes = {
  "all channels are cut": { sizes: [3, 5], paidMax: 0, begin: cutAll },
  "five members are split into two, two and one": {
    sizes: [5],
    paidMax: 12,
    begin({ stage, sites }) {
      stage.part(sites.slice(0, 2), sites.slice(2));
      stage.part(sites.slice(2, 4), sites.slice(4));
    },
  },
  "each link works in one direction only": {
    sizes: [3, 5],
    paidMax: 15,
    begin({ stage, sites }) {
      for (const [from, to] of listPairs(sites)) stage.world.network.cut(from, to);
    },
  },
  "channels connect, but nothing passes": {
    sizes: [3, 5],
    paidMax: 0,
    begin: ({ stage }) => void stage.world.network.worsen(1),
  },
  "the gateway is up for seconds in each minute": {
    sizes: [3, 5],
    paidMax: 25,
    begin: flapGateway,
  },
  "a follower's link to the leader flaps": {
    sizes: [3, 5],
    paidMax: 16,
    begin: (outage) => flap(outage, [[0, 1]], 5_000),
  },
  "all channels are cut, and all members restart in a loop": {
    sizes: [3, 5],
    paidMax: 0,
    begin(outage) {
      cutAll(outage);
      for (const site of outage.sites) restartInLoop(outage, site, 20_000);
    },
  },
  "the gateway flaps, and a member restarts in a loop": {
    sizes: [3, 5],
    paidMax: 25,
    begin(outage) {
      flapGateway(outage);
      restartInLoop(outage, outage.random.pick(outage.sites), 90_000);
    },
  },
  "all channels are cut, and endpoints lag": {
    sizes: [3, 5],
    paidMax: 0,
    begin(outage) {
      cutAll(outage);
      for (const endpoint of outage.stage.world.chain.endpoints)
        endpoint.lagBlocks = outage.random.integer(0, 30);
    },
  },
  "a cold start waits for an absent member": {
    sizes: [5],
    paidMax: 24,
    begin({ stage, sites }) {
      stage.part(sites.slice(0, 1), sites.slice(1));
      for (const site of sites.slice(1, 3)) stage.start(site, stage.crash(site));
    },
  },
  "a member spoils each cold start by restarting": {
    sizes: [3, 5],
    paidMax: 16,
    begin(outage) {
      const { stage, sites, random } = outage;
      for (const site of sites) stage.start(site, stage.crash(site));
      restartInLoop(outage, random.pick(sites), 3_000);
    },
  },
  "each leader hangs soon after it has begun to serve": {
    sizes: [3, 5],
    paidMax: 50,
    begin({ stage, sites, isOn }) {
      every(stage.world, 5_000, () => {
        for (const site of isOn() ? sites.filter((one) => isServing(stage, one)) : []) {
          const { pause, resume } = stage.process(site);
          pause();
          stage.world.queue.after(4_000, resume);
        }
        return isOn();
      });
    },
  },
  "a member is down, and a follower restarts in a loop": {
    sizes: [3],
    paidMax: 20,
    begin(outage) {
      outage.stage.part([2], [0, 1]);
      outage.stage.run(600);
      restartInLoop(outage, 1, 30_000);
    },
  },
  "each write to a disk takes a minute": {
    sizes: [3, 5],
    paidMax: 70,
    begin({ stage: { world }, sites, random, isOn }) {
      for (const host of world.hosts) host.writeMs = 60_000;
      const submit = submitTo(world, counterAdapter);
      const operation = { kind: "increment", by: 0 } as const;
      every(world, 5_000, () => {
        submit({ site: random.pick(sites), operation, key: null, reply: () => undefined });
        return isOn();
      });
    },
  },
} as const satisfies Record<string, Shape>;

export type ShapeName = keyof typeof shapes;

type Pair = readonly [number, number];

function listPairs(sites: readonly number[]): readonly Pair[] {
  return sites.flatMap((from, at) => sites.slice(at + 1).map((to): Pair => [from, to]));
}

function cutAll({ stage, sites }: Outage): void {
  for (const [from, to] of listPairs(sites)) stage.part([from], [to]);
}

function flapGateway(outage: Outage): void {
  flap(outage, listPairs(outage.sites), outage.random.pick([1_000, 3_000, 10_000]));
}

/** The links fail together, but return one by one, because each member dials again in its own time. */
function flap({ stage, random, isOn }: Outage, links: readonly Pair[], upMs: number): void {
  const periodMs = 60_000;
  const cut = () => {
    if (!isOn()) return false;
    for (const [from, to] of links) {
      const downMs = periodMs - upMs + random.float() * Math.min(upMs, 2_000);
      stage.world.queue.after(downMs, stage.part([from], [to]));
    }
    return true;
  };
  cut();
  every(stage.world, periodMs, cut);
}

function restartInLoop({ stage, random, isOn }: Outage, site: number, lifeMs: number): void {
  every(stage.world, lifeMs * (0.8 + 0.4 * random.float()), () => {
    if (isOn()) stage.start(site, stage.crash(site));
    return isOn();
  });
}

export function isServing({ process, heartbeatMs }: Stage, site: number): boolean {
  const { leadership, awakeMs } = process(site).replica();
  if (process(site).paused()) return false;
  return leadership?.stage === "active" && awakeMs - leadership.quorumAwakeMs <= heartbeatMs;
}
