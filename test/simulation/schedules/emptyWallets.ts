/** Power cuts while wallets are empty. */
import assert from "node:assert/strict";
import { isHealthy } from "../oracle/health.ts";
import { Violation } from "../oracle/violation.ts";
import type { SetStage, Stage } from "../stage.ts";

const sites = [0, 1, 2];
/** Ten suspicion times. A leader that is thought to be able to pay gets eighty. */
const recoveryHeartbeats = 100;

/** Only C can pay, although B would be the first choice as a successor. */
export function leaderCannotPay(set: SetStage): void {
  const stage = set(3);
  cutPower(stage, [0, 1]);
  expectRecoveryUnder(stage, 2);
}

export function nobodyCanPay(set: SetStage): void {
  const stage = set(3);
  cutPower(stage, sites);
  stage.run(1_000);
  for (const site of sites) assert.equal(stage.process(site).replica().suspicion.ownVote, null);
  for (const host of stage.world.hosts) host.isWalletEmpty = host.site !== 1;
  expectRecoveryUnder(stage, 1);
}

function cutPower(stage: Stage, emptyWallets: readonly number[]): void {
  assert.equal(stage.increment(0, 1), 1);
  for (const host of stage.world.hosts) host.isWalletEmpty = emptyWallets.includes(host.site);
  const disks = sites.map(stage.crash);
  for (const [site, disk] of disks.entries()) stage.start(site, disk);
}

function expectRecoveryUnder(stage: Stage, site: number): void {
  stage.run(recoveryHeartbeats);
  if (!isHealthy(stage.world)) {
    throw new Violation("the cluster recovers", "it waits for a leader that cannot pay");
  }
  const { leader, mandate } = stage.world.chain.head();
  // One election and one cold start.
  assert.deepEqual([leader, mandate], [stage.process(site).boot.member, 3]);
  stage.expectValue(1, sites);
}
