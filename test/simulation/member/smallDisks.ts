/** Disks that the clients fill. Puts must be refused before a majority's disks are full, and pass after deleting. */
import { letterAt } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import { type Clients, call, isResult } from "./clients/client.ts";
import { createPut } from "./clients/workloads.ts";
import { requireEventually } from "./eventually.ts";
import type { Put } from "./model/api.ts";
import { note, random, sleep } from "./system/scheduler.ts";

/** A member keeps an eighth of it free. */
const capacityBytes = 8_000_000;
const roomBytes = 250_000;

export async function fillSmallDisks(clients: Clients): Promise<void> {
  const { machines } = clients.cluster;
  const spared = machines.length > 1 && random().chance(0.5) ? random().pick(machines) : null;
  const small = machines.filter((machine) => machine !== spared);
  note(() => `fault: the disks of ${small.map(({ site }) => letterAt(site))} are small`);
  for (const { disk } of small) {
    disk.capacityBytes = disk.usedBytes() + capacityBytes / 8 + roomBytes;
    disk.foreignBytes = capacityBytes - disk.capacityBytes;
  }
  for (let next = 0; ; await sleep(100)) {
    const success = Array.from({ length: 8 }, (): Put => {
      next += 1;
      return { kind: "put", key: `set/${next}`, value: `${next}`.padEnd(1_500, "x") };
    });
    const outcome = await call(clients, { kind: "txn", compare: [], success, failure: [] });
    const full = small.find(({ disk }) => disk.usedBytes() >= disk.capacityBytes);
    if (full !== undefined) {
      throw new Violation("puts are refused before the disks are full", letterAt(full.site));
    }
    if ("refused" in outcome) break;
  }
  await requireEventually("puts pass again after deleting", async () => {
    await call(clients, { kind: "delete", key: "set/", range_end: "set0", isBlind: true });
    const outcome = await call(clients, createPut(clients, "hot/1"));
    const hasRoom = isResult(outcome) && small.every(({ disk }) => !disk.isNearlyFull());
    return hasRoom ? null : JSON.stringify(outcome);
  });
  for (const { disk } of small) disk.capacityBytes = Number.POSITIVE_INFINITY;
}
