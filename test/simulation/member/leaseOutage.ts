/** Leases during outages of the quorum: one whose client keeps trying survives, and one that nobody renews ends. */
import { letterAt } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import { type Clients, call, isResult } from "./clients/client.ts";
import type { Machine } from "./cluster/machine.ts";
import { cover } from "./coverage.ts";
import { requireEventually } from "./eventually.ts";
import { findLeader, pause } from "./faults.ts";
import { note, nowMs, random, sleep } from "./system/scheduler.ts";

/** No workload uses these ids. */
const [renewed, abandoned] = [101, 102];

type Outage = (clients: Clients, followers: readonly Machine[], ms: number) => Promise<unknown>;

const outages: Readonly<Record<string, Outage>> = {
  "the followers are paused": (_clients, followers, ms) => pauseAll(followers, ms),
  "all members are paused": ({ cluster }, _followers, ms) => pauseAll(cluster.machines, ms),
  async "the followers are restarted"({ cluster }, followers, ms) {
    for (const machine of followers) cluster.kill(machine, { isPowerFailure: false });
    await sleep(ms);
    for (const machine of followers) cluster.start(machine);
  },
};

/** Call this while the cluster is healthy. */
export async function checkLeasesInOutages(clients: Clients): Promise<void> {
  cover("lease in an outage");
  clients.cluster.calmSinceMs = Number.POSITIVE_INFINITY;
  if (random().chance(0.7)) await checkRenewedLease(clients);
  else await checkAbandonedLease(clients);
}

/** The outage begins when the lease may have very little time left, and lasts beyond its end. */
async function checkRenewedLease(clients: Clients): Promise<void> {
  const ttl = random().pick([2, 3]);
  const endMs = (await grant(clients, renewed, ttl)) + ttl * 1_000;
  await sleep(Math.max(0, endMs - nowMs() - random().pick([100, 400, 1_500])));
  if (endMs - nowMs() < 50) return;
  const followers = listFollowers(clients);
  const [name, outage] = random().pick(Object.entries(outages));
  note(() => `fault: ${name}, and lease ${renewed} has ${Math.round(endMs - nowMs())} ms left`);
  const repaired = outage(clients, followers, random().integer(1_600, 5_000));
  // A request to the leader would renew the lease even without a quorum.
  const machine = random().pick(followers);
  await requireEventually("a keep-alive is answered after an outage", async () => {
    const outcome = await call(clients, { kind: "keep-alive", lease: renewed }, machine);
    if (!isResult(outcome)) return JSON.stringify(outcome);
    if (outcome.ttl === ttl) return null;
    const detail = `${name}, and the client at ${letterAt(machine.site)} has lost its lease`;
    throw new Violation("a lease survives an outage", detail);
  });
  await repaired;
}

async function checkAbandonedLease(clients: Clients): Promise<void> {
  await grant(clients, abandoned, 2);
  await requireEventually("a lease ends although the quorum keeps failing", async () => {
    await pauseAll(listFollowers(clients), 1_300);
    return clients.oracle.model.leases.has(abandoned) ? "it is still there" : null;
  });
}

/** @returns when the request that granted the lease was sent */
async function grant(clients: Clients, lease: number, ttl: number): Promise<number> {
  let sentMs = 0;
  await requireEventually("a healthy cluster grants a lease", async () => {
    sentMs = nowMs();
    const outcome = await call(clients, { kind: "grant", lease, ttl });
    return isResult(outcome) ? null : JSON.stringify(outcome);
  });
  return sentMs;
}

function listFollowers(clients: Clients): readonly Machine[] {
  return clients.cluster.machines.filter((machine) => machine !== findLeader(clients));
}

function pauseAll(machines: readonly Machine[], ms: number): Promise<unknown> {
  return Promise.all(machines.map((machine) => pause(machine, ms)));
}
