/** Members with boots that attestation refuses. */
import assert from "node:assert/strict";
import { findMember } from "../../../node/src/consensus/state/roster.ts";
import { letterAt } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import { refuse } from "../process/attestation.ts";
import type { SetStage, Stage } from "../stage.ts";
import { blankDisk } from "../world/disk.ts";
import { endAll } from "../world/machines.ts";
import { join } from "../world/operators.ts";

const [a, b, c, d] = [0, 1, 2, 3];

/**
 * First a follower's boot is refused, then the leader's. Each is removed, nothing is lost, and each is a member again
 * once another boot of it has registered.
 */
export function refusedMembers(set: SetStage): void {
  const stage = set(4);
  assert.equal(stage.increment(a, 1), 1);
  removeRefusedMember(stage, d);
  assert.equal(stage.increment(b, 10), 11);
  removeRefusedMember(stage, a);
  assert.equal(stage.increment(c, 100), 111);
  for (const site of [a, d]) join(stage.world, hostAt(stage, site), "kept");
  stage.untilWell();
  stage.expectValue(111, [a, b, c, d]);
}

/** Refuses the member's boot until the contract no longer lists it. Then its operator ends the machine. */
function removeRefusedMember(stage: Stage, site: number): void {
  const { world } = stage;
  const host = hostAt(stage, site);
  refuse(world, host);
  const isMember = () => findMember(world.chain.head().roster, host.member) !== undefined;
  for (let waited = 0; isMember(); waited += 1) {
    if (waited > 300) {
      const detail = `${letterAt(site)} is a member still, though its boot is refused`;
      throw new Violation("the cluster recovers", detail);
    }
    stage.run(1);
  }
  const { leader, mandate } = world.chain.head();
  const leading = world.hosts.find(({ member }) => member === leader)?.processes.at(-1);
  stage.until("its removal is committed", () => {
    const leadership = leading?.replica().leadership;
    return leadership?.mandate === mandate && leadership.stage === "active";
  });
  endAll(world, host);
  host.purpose = "absent";
  host.rightDisk ??= blankDisk();
}

function hostAt({ world }: Stage, site: number) {
  return world.hosts[site] ?? assert.fail(`there is no site ${site}`);
}
