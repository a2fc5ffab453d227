/** What members remember about workloads, and tell each other. */
import { expect, test, vi } from "vitest";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { type Boot, bootKey, memberId } from "../../../../node/src/consensus/state/ids.ts";
import type { Admission, VersionStatus } from "../../../../node/src/runtime/attestation.ts";
import { createAdmissionCache } from "../../../../node/src/runtime/contract/admissionCache.ts";
import { createBlindLeaderCheck } from "../../../../node/src/runtime/contract/blindLeader.ts";
import { createContractStatus } from "../../../../node/src/runtime/contract/contractStatus.ts";
import { trackMemberReads } from "../../../../node/src/runtime/contract/memberReads.ts";
import { createWorkloadReads } from "../../../../node/src/runtime/contract/workloadReads.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { createRandom } from "../../../../scripts/lib/random.ts";

const minuteMs = 60_000;
const graceMinutes = 120;
const version = { appId: "a1", composeHash: "c0" };
const machine = { composeHash: "00", deviceId: "d1", osImageHash: "05" };
const admission: Admission = {
  appId: "c1",
  kmsRoot: memberId(`0x${"17".repeat(20)}`),
  laterKmsRoots: [],
  kmsGeneration: 0,
  composeHashAllowed: false,
  deviceAllowed: true,
  osImageAllowed: true,
  osImagesRestricted: true,
  tcbUpToDateRequired: false,
};

type World = {
  nowMs: number;
  bootCount: number;
  isVersionAllowed: boolean;
  isDeviceAllowed: boolean;
  /** What each running boot responds. */
  readonly reports: Map<Boot, () => Uint8Array | null>;
};

function createWorld(): World {
  return {
    nowMs: 0,
    bootCount: 0,
    isVersionAllowed: true,
    isDeviceAllowed: true,
    reports: new Map(),
  };
}

function createBoot(world: World): Boot {
  world.bootCount += 1;
  const toHex = (digits: number) => `0x${`${world.bootCount}`.padStart(digits, "0")}`;
  return { member: memberId(toHex(40)), bootKey: bootKey(toHex(64)) };
}

/** A member starts with a view of the first block. */
function startMember(world: World) {
  const boot = createBoot(world);
  /** `shown` is the state of the chain that this member's endpoints show. */
  const endpoints = { isDown: false, shown: world };
  const status = createContractStatus(boot.member);
  const own = { ...status, canReadChain: () => !endpoints.isDown, nowMs: () => world.nowMs };
  function readChain(): World {
    if (endpoints.isDown) throw unreachable("it is down");
    return endpoints.shown;
  }
  const read = vi.fn(
    async (): Promise<VersionStatus> => (readChain().isVersionAllowed ? "allowed" : "notAllowed"),
  );
  const admissions = createAdmissionCache(undefined, own.nowMs);
  const reads = createWorkloadReads({
    readVersionStatus: read,
    readAdmission: async ({ deviceId }) => ({
      ...admission,
      deviceAllowed: readChain().isDeviceAllowed && deviceId === machine.deviceId,
    }),
    admissions,
    chainPollMs: minuteMs,
    graceMs: graceMinutes * minuteMs,
    canReadChain: own.canReadChain,
    clockMs: own.nowMs,
  });
  const exchange = trackMemberReads({
    ...own,
    ...reads,
    listPeers: () => [...world.reports.keys()].filter((other) => other !== boot),
    request: async (to) => world.reports.get(to)?.() ?? null,
  });
  world.reports.set(boot, exchange.encodeOwn);
  const handOver = vi.fn(async () => true);
  const checkLeader = createBlindLeaderCheck({
    ...own,
    ...exchange,
    isGraceOver: () => world.nowMs - (status.chainView()?.readAtMs ?? 0) > graceMinutes * minuteMs,
    handOver,
    log: { warn: vi.fn() },
  });

  function recordView(timestampMs: number): void {
    const block = { number: BigInt(timestampMs), hash: `0x${"b1".repeat(32)}`, timestampMs };
    const view = { members: [], pending: [], workloads: [], block } as unknown as ChainView;
    status.record({ view, readAtMs: world.nowMs });
  }
  recordView(0);

  async function judge(change = {}): Promise<string> {
    if (!(await reads.machines.readForSignIn(machine)).deviceAllowed) return "notAllowed";
    return await reads.versions.readForSignIn({ ...version, ...change });
  }

  return {
    ...reads,
    boot,
    endpoints,
    admissions,
    read,
    handOver,
    grants: status.grants,
    signIn: (change = {}) => judge(change).catch(() => "not judged"),
    async tick() {
      if (!endpoints.isDown) {
        recordView(endpoints.shown.nowMs);
        await Promise.all([reads.machines.refresh(), reads.versions.refresh()]);
      }
      await exchange.sweep();
      await checkLeader();
    },
  };
}

function createCluster() {
  const world = createWorld();
  const [a, b, c] = [startMember(world), startMember(world), startMember(world)];
  const members = [a, b, c];
  return {
    world,
    a,
    b,
    c,
    members,
    setDown(isDown: boolean): void {
      for (const { endpoints } of members) endpoints.isDown = isDown;
    },
    async passMinutes(count: number): Promise<void> {
      for (let minute = 0; minute < count; minute += 1) {
        world.nowMs += minuteMs;
        for (const member of members) await member.tick();
      }
    },
  };
}

test.each([true, false])(
  "a thousand sidecars cost one read a minute: allowed is %s",
  async (isAllowed) => {
    const { world, a, passMinutes } = createCluster();
    world.isVersionAllowed = isAllowed;
    for (let minute = 0; minute < 20; minute += 1) {
      await Promise.all(Array.from({ length: 50 }, a.signIn));
      await passMinutes(1);
    }
    expect(a.read).toHaveBeenCalledTimes(20);
  },
);

test.each([0, 19, 600])(
  "a version renews until its last certificate outlasts the grace period, if the outage begins after %i minutes",
  async (minutes) => {
    const { a, b, setDown, passMinutes } = createCluster();
    await a.signIn();
    await passMinutes(minutes);
    setDown(true);
    await passMinutes(graceMinutes - 20);
    expect(await b.signIn()).toBe("allowed");
    expect(await b.signIn({ composeHash: "c1" })).toBe("not judged");
    expect(await b.signIn({ appId: "a2" })).toBe("not judged");
    await passMinutes(21);
    expect(await b.signIn()).toBe("not judged");
  },
);

test("background reads cover eight versions of each app, for a day", async () => {
  const { a, passMinutes } = createCluster();
  await a.signIn({ appId: "a2" });
  for (let count = 0; count < 30; count += 1) await a.signIn({ composeHash: `${count}` });
  a.read.mockClear();
  await passMinutes(1_500);
  expect(a.read).toHaveBeenCalledTimes((8 + 1) * 72);
});

test("refused machines do not evict an allowed one", async () => {
  const { a, setDown, passMinutes } = createCluster();
  await a.signIn();
  await passMinutes(1);
  for (let count = 0; count < 300; count += 1)
    await a.machines.readForSignIn({ ...machine, deviceId: `${count}` });
  setDown(true);
  expect(await a.signIn()).toBe("allowed");
});

test("a member's own machine is known before anybody signs in on it", async () => {
  const { a, setDown } = createCluster();
  await a.admissions.readThrough(machine, async () => admission);
  setDown(true);
  expect(await a.machines.readForSignIn(machine)).toEqual(admission);
});

test("a member with stuck endpoints overrules nobody, and gets no leadership", async () => {
  const { world, a, b, c, passMinutes } = createCluster();
  c.endpoints.shown = { ...world, isVersionAllowed: false, isDeviceAllowed: false };
  await passMinutes(10);
  await a.signIn();
  await passMinutes(30);
  a.endpoints.isDown = true;
  b.endpoints.isDown = true;
  await passMinutes(30);
  expect([await a.signIn(), await b.signIn()]).toEqual(["allowed", "allowed"]);
  expect(a.handOver).not.toHaveBeenCalled();
});

test("14.6 a report of format 1 counts only while the own reads fail, and an earlier release sends none", async () => {
  const { world, a, setDown, passMinutes } = createCluster();
  const grants = `{"block":{"number":"9000000","hash":"0x${"b2".repeat(32)}","timestampMs":60000},"workloads":[{"user":"u","role":"r"}]}`;
  const versions =
    '[{"subject":{"appId":"a1","composeHash":"c0"},"signInAgeMs":0,"known":{"result":"allowed","ageMs":0}}]';
  const report = `{"format":1,"viewAgeMs":5,"grants":${grants},"machines":[],"versions":${versions}}`;
  world.reports.set(createBoot(world), () => Buffer.from(report));
  world.reports.set(createBoot(world), () => null);
  world.isVersionAllowed = false;
  await passMinutes(1);
  expect([await a.signIn(), a.grants()?.workloads]).toEqual(["notAllowed", []]);
  setDown(true);
  await passMinutes(1);
  expect([await a.signIn(), a.grants()?.workloads]).toEqual([
    "allowed",
    [{ user: "u", role: "r" }],
  ]);
  setDown(false);
  await passMinutes(1);
  expect(a.grants()?.workloads).toEqual([]);
});

test("14.7 the leader hands over if only another member gets the chain back, but not if that member is merely first", async () => {
  const { a, c, setDown, passMinutes } = createCluster();
  for (const minutesAlone of [2, 3]) {
    setDown(true);
    await passMinutes(100);
    expect(a.handOver).not.toHaveBeenCalled();
    c.endpoints.isDown = false;
    await passMinutes(minutesAlone);
    setDown(false);
    await passMinutes(1);
  }
  expect(a.handOver.mock.calls).toEqual([[c.boot.member]]);
});

test("14.7 a leader past its grace period hands over as soon as it hears of a later read", async () => {
  const { a, c, setDown, passMinutes } = createCluster();
  setDown(true);
  await passMinutes(graceMinutes);
  c.endpoints.isDown = false;
  await passMinutes(2);
  expect(a.handOver.mock.calls).toEqual([[c.boot.member]]);
});

test("14.6 through outages and restarts, a checked app renews within the grace period, and a removed one never returns", async () => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= 10; seed += 1) {
    const random = createRandom(seed);
    const { world, a, members, passMinutes } = createCluster();
    const removed = random.pick(["isVersionAllowed", "isDeviceAllowed"] as const);
    let blindMinutes = 0;
    let readMinutesSinceRemoval = 0;
    await a.signIn();
    await passMinutes(2);
    for (let step = 0; step < 20; step += 1) {
      const place = random.pick([0, 1, 2]);
      if (random.pick([true, false])) {
        world.reports.delete(members[place]?.boot ?? expect.unreachable());
        members[place] = startMember(world);
      }
      for (const { endpoints } of members)
        endpoints.isDown = random.pick([true, true, true, true, false]);
      if (step === 10 + (seed % 15)) world[removed] = false;
      const minutes = random.pick([4, 25, 70]);
      await passMinutes(minutes);
      const isBlind = members.every(({ endpoints }) => endpoints.isDown);
      blindMinutes = isBlind ? blindMinutes + minutes : 0;
      if (!world[removed] && !isBlind) readMinutesSinceRemoval += minutes;
      const result = await random.pick(members).signIn();
      const context = `seed ${seed}, step ${step}`;
      if (world[removed] && blindMinutes <= graceMinutes - 20)
        expect(result, context).toBe("allowed");
      if (blindMinutes > graceMinutes || readMinutesSinceRemoval > 22)
        expect(result, context).not.toBe("allowed");
      outcomes.add(result);
    }
  }
  expect(outcomes.size).toBe(3);
});
