/** The faults of a run. Each begins at once, and resolves when it is repaired. Several may overlap. */
import { letterAt, memberAt } from "../names.ts";
import type { Clients } from "./clients/client.ts";
import { pollRestarted } from "./clients/workloads.ts";
import type { Machine } from "./cluster/cluster.ts";
import { note, nowMs, random, sleep } from "./system/scheduler.ts";

type Fault = (clients: Clients, machine: Machine) => Promise<void>;

const faults: Readonly<Record<string, Fault>> = {
  kill: (clients, machine) => restart(clients, [machine], { isPowerFailure: false }),
  "power failure": (clients, machine) => restart(clients, [machine], { isPowerFailure: true }),
  "power failure of all": (clients) =>
    restart(clients, clients.cluster.machines, { isPowerFailure: true }),
  async "orderly restart"(clients, machine) {
    await clients.cluster.stop(machine);
    await restart(clients, [machine], { isPowerFailure: false });
  },
  "flipped bit": (clients, machine) =>
    restart(clients, [machine], { isPowerFailure: true, damaged: [machine] }),
  async "flipped bits and a power failure of all, while one member lags"(clients, lagging) {
    const { machines, network } = clients.cluster;
    network.isolated.add(memberAt(lagging.site));
    await sleep(random().integer(0, 2_000));
    const damaged = machines.filter((machine) => machine !== lagging && random().chance(0.7));
    network.isolated.delete(memberAt(lagging.site));
    await restart(clients, machines, { isPowerFailure: true, damaged });
  },
  async pause(_clients, { running }) {
    if (running === null) return;
    const { process } = running;
    process.busyUntilMs = Math.max(process.busyUntilMs, nowMs() + drawDurationMs());
    await sleep(process.busyUntilMs - nowMs());
  },
  async partition({ cluster }, { site }) {
    cluster.network.isolated.add(memberAt(site));
    await sleep(drawDurationMs());
    cluster.network.isolated.delete(memberAt(site));
  },
  async "slow link"({ cluster }, { site }) {
    cluster.network.extraDelayMs.set(memberAt(site), random().integer(50, 400));
    await sleep(drawDurationMs());
    cluster.network.extraDelayMs.delete(memberAt(site));
  },
  "slow disk": (_clients, machine) =>
    slowDisk(machine, drawDurationMs(), random().pick([50, 300, 2_000])),
  "full disk": (_clients, machine) => fillDisk(machine, drawDurationMs()),
  "failing disk": (_clients, machine) => failDisk(machine, drawDurationMs()),
  async "wrong clock"({ cluster }, machine) {
    const errorMs = random().pick([-1, 1]) * random().pick([30_000, 172_800_000]);
    const machines = random().chance(0.5) ? cluster.machines : [machine];
    for (const { wallClock } of machines) wallClock.errorMs = errorMs;
    await sleep(2 * drawDurationMs());
    for (const { wallClock } of machines) wallClock.errorMs = 0;
  },
  async "chain down"({ cluster }) {
    cluster.chain.isDown = true;
    await sleep(drawDurationMs());
    cluster.chain.isDown = false;
  },
};

/** Causes faults for `durationMs`, half of them at the leader. Resolves when all are repaired. */
export async function causeFaults(clients: Clients, durationMs: number): Promise<void> {
  const { machines, chain } = clients.cluster;
  // A run with a few kinds repeats them more often, and gets deeper than one with all.
  const kinds = Array.from({ length: random().integer(2, 6) }, () =>
    random().pick(Object.entries(faults)),
  );
  const repairs: Promise<void>[] = [];
  for (const endMs = nowMs() + durationMs; nowMs() < endMs; ) {
    const [name, fault] = random().pick(kinds);
    const leader = machines.find(({ site }) => memberAt(site) === chain.ledger.leader);
    const machine = (random().chance(0.5) && leader) || random().pick(machines);
    note(() => `fault: ${name} at ${letterAt(machine.site)}`);
    repairs.push(fault(clients, machine));
    await sleep(random().chance(0.25) ? random().integer(0, 300) : random().integer(1_000, 4_500));
  }
  await Promise.all(repairs);
}

function drawDurationMs(): number {
  return random().integer(100, 4_000);
}

async function restart(
  clients: Clients,
  machines: readonly Machine[],
  { isPowerFailure, damaged = [] }: { isPowerFailure: boolean; damaged?: readonly Machine[] },
): Promise<void> {
  for (const machine of machines) clients.cluster.kill(machine, { isPowerFailure });
  for (const machine of damaged) flipBit(machine);
  const starts = machines.map(async (machine) => {
    await sleep(random().integer(10, 1_500));
    clients.cluster.start(machine);
    void pollRestarted(clients, machine);
  });
  await Promise.all(starts);
}

/** Spares the last write of each file: damage there cannot always be told from a write that was cut short. */
function flipBit(machine: Machine): void {
  const files = [...machine.disk.files].filter(
    ([path, { size, lastWriteAt }]) =>
      !path.includes(".damaged") && Math.min(size, lastWriteAt) > 0,
  );
  if (files.length === 0) return;
  const [path, { bytes, size, lastWriteAt }] = random().pick(files);
  const at = random().integer(0, Math.min(size, lastWriteAt) - 1);
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random().integer(0, 7)), at);
  machine.isDamaged = true;
  note(() => `a bit flips in byte ${at} of ${path} at ${letterAt(machine.site)}`);
}

export async function slowDisk(
  { disk }: Machine,
  durationMs: number,
  addedMs: number,
): Promise<void> {
  disk.writeMs += addedMs;
  await sleep(durationMs);
  disk.writeMs -= addedMs;
}

export async function fillDisk({ disk }: Machine, durationMs: number): Promise<void> {
  disk.capacityBytes = disk.usedBytes() + random().pick([-1_000_000, 0, 300, 20_000]);
  await sleep(durationMs);
  disk.capacityBytes = Number.POSITIVE_INFINITY;
}

export async function failDisk({ disk }: Machine, durationMs: number): Promise<void> {
  disk.isFailing = true;
  await sleep(durationMs);
  disk.isFailing = false;
}
