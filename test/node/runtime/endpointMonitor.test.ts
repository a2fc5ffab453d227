import { expect, test } from "vitest";
import type { EndpointsProbed } from "../../../node/src/consensus/input.ts";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { createEndpointMonitor, probeEveryMs } from "../../../node/src/runtime/endpointMonitor.ts";
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import { a, b, c } from "../consensus/boots.ts";

function startMonitor() {
  const world = {
    leader: a.member as MemberId | null,
    blocked: new Set<MemberId>(),
    probed: new Set<MemberId>(),
    latest: null as EndpointsProbed | null,
  };
  const round = createEndpointMonitor({
    async probe({ id }) {
      world.probed.add(id);
      return !world.blocked.has(id);
    },
    members: () => [a, b, c].map(({ member }) => ({ id: member }) as MemberRecord),
    leader: () => world.leader,
    report: (input) => Object.assign(world, { latest: input }),
  });
  /** @returns the time from the first round until the leader is reported; null if that takes longer than `msMax` */
  async function untilReported(msMax = 120_000): Promise<number | null> {
    for (let ms = 0; ms <= msMax; ms += probeEveryMs) {
      round();
      await new Promise((resolve) => setImmediate(resolve));
      if (world.latest?.unreachableLeader === world.leader && world.leader !== null) return ms;
    }
    return null;
  }
  return { world, untilReported };
}

test("only the leader's client endpoint is probed while it responds", async () => {
  const { world, untilReported } = startMonitor();
  expect(await untilReported()).toBeNull();
  expect(world).toMatchObject({ probed: new Set([a.member]), latest: null });
});

test("the leader's endpoint is reported as unreachable ten seconds after the first failed probe, with the members that respond", async () => {
  const { world, untilReported } = startMonitor();
  await untilReported(20_000);
  world.blocked = new Set([a.member, b.member]);
  expect(await untilReported()).toBe(10_000);
  expect(world.latest?.reachable).toEqual([c.member]);
  world.blocked.clear();
  await untilReported(0);
  await untilReported(0);
  expect(world.latest?.unreachableLeader).toBeNull();
});

test("time in which the leader also sent nothing to its peers does not count towards the endpoint timeout", async () => {
  const { world, untilReported } = startMonitor();
  world.blocked.add(a.member);
  expect(await untilReported(8_000)).toBeNull();
  world.leader = null;
  await untilReported(20_000);
  world.leader = a.member;
  expect(await untilReported()).toBe(10_000);
});

test("after three elections, each further election doubles the endpoint timeout, for an hour", async () => {
  const { world, untilReported } = startMonitor();
  const times = [];
  for (const { member } of [a, c, a, c, a]) {
    Object.assign(world, { leader: member, blocked: new Set([member]) });
    times.push(await untilReported());
  }
  expect(times).toEqual([10_000, 10_000, 10_000, 20_000, 40_000]);
  expect(world.latest?.unreachableMs).toBe(40_000);
  world.leader = c.member;
  await untilReported(3_600_000);
  world.blocked.add(c.member);
  expect(await untilReported()).toBe(10_000);
});

test("an outage that ends without an election does not lengthen the endpoint timeout", async () => {
  const { world, untilReported } = startMonitor();
  for (let outage = 0; outage < 5; outage += 1) {
    world.blocked.add(a.member);
    expect(await untilReported()).toBe(10_000);
    world.blocked.clear();
    await untilReported(0);
    await untilReported(4_000);
  }
});
