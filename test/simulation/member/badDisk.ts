/** A leader's disk that is slow, full or failing is one fault, and the cluster must serve in spite of it. */
import { letterAt, memberAt } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import { type Clients, call } from "./clients/client.ts";
import { createPut } from "./clients/workloads.ts";
import { failDisk, fillDisk, slowDisk } from "./faults.ts";
import { note, nowMs, random, sleep } from "./system/scheduler.ts";

const durationMs = 14_000;
/** The sum of all waits of one client that last over a second. */
const outageMsMax = 5_000;

export async function outlastBadDisk(clients: Clients): Promise<void> {
  const { machines, chain } = clients.cluster;
  const leader = machines.find(({ site }) => memberAt(site) === chain.ledger.leader);
  if (leader === undefined) throw new Error("the contract names no leader");
  const [name, fault] = random().pick(
    Object.entries({
      slow: () => slowDisk(leader, durationMs, 2_000),
      full: () => fillDisk(leader, durationMs),
      failing: () => failDisk(leader, durationMs + 8_000),
    }),
  );
  note(() => `fault: the disk of ${letterAt(leader.site)} is ${name}`);
  clients.cluster.calmSinceMs = Number.POSITIVE_INFINITY;
  const repaired = fault();
  const others = machines.filter((machine) => machine !== leader);
  let servedMs = nowMs();
  let outageMs = 0;
  for (const endMs = nowMs() + durationMs; nowMs() < endMs; await sleep(50)) {
    const outcome = await call(clients, createPut(clients, "hot/1"), random().pick(others));
    const waitedMs = nowMs() - servedMs;
    if (outageMs + waitedMs > outageMsMax && waitedMs > 1_000) {
      const detail = `writes stood still for ${Math.round(outageMs + waitedMs)} ms with a ${name} disk`;
      throw new Violation("one bad disk does not stop the cluster", detail);
    }
    if ("unknown" in outcome || "declined" in outcome) continue;
    if (waitedMs > 1_000) outageMs += waitedMs;
    servedMs = nowMs();
  }
  if (leader.disk.isFailing && !(await clients.cluster.stop(leader))) {
    throw new Violation("a member with a failing disk stops when asked", letterAt(leader.site));
  }
  await repaired;
  clients.cluster.start(leader);
}
