/** What root and the hosts can do to the tenants without the chain. Each lever resolves when it is released. */
import { reclaimAnonymousShare } from "../../../../node/src/runtime/hosting/reclaimer.ts";
import {
  type DropResult,
  type DropRound,
  dropService,
} from "../../../../node/src/stateMachine/owners/drop.ts";
import { setShareService } from "../../../../node/src/stateMachine/owners/setShare.ts";
import { memberAt } from "../../names.ts";
import { Violation } from "../../oracle/violation.ts";
import { pickMachine } from "../clients/client.ts";
import { runMethod } from "../clients/handlers.ts";
import type { Machine } from "../cluster/machine.ts";
import { findLeader, restart } from "../faults.ts";
import { currentProcess, note, outside, post, random, sleep } from "../system/scheduler.ts";
import {
  type Action,
  etcdCall,
  insist,
  nodeCommand,
  root,
  send,
  serviceCall,
  type Tenants,
} from "./calls.ts";
import { drawRevision } from "./inspections.ts";
import { guardsHold } from "./invariants.ts";
import { catalogUser, customerRole, greedyApp, modestApp, shopUser, vaultUser } from "./owners.ts";
import { everybody } from "./restrictions.ts";

const limitedOwners = [vaultUser, shopUser, modestApp, greedyApp].map(({ owner }) => owner);
const vaultKey = "dstack-cluster/vault";
const setLimit = (owner: string, limit: number | null) =>
  nodeCommand(setShareService, { owner, limit });
const setAlarm = (action: string) =>
  etcdCall("Maintenance/Alarm", { action, alarm: "NOSPACE", memberID: 1n });
const hold = () => sleep(random().integer(200, 2_000));

export const permitCustomer = etcdCall("Auth/RoleGrantPermission", {
  name: customerRole,
  perm: { permType: "WRITE", key: vaultKey, range_end: "" },
});

const levers: Readonly<Record<string, (tenants: Tenants) => Promise<unknown>>> = {
  async limit(tenants) {
    const owner = random().chance(0.6) ? vaultUser.owner : random().pick(limitedOwners);
    tenants.restrictions.begin(owner);
    // The vault's size is within this range, so some limits leave room for only a part of a command's writes.
    await send(tenants, root, setLimit(owner, random().pick([0, random().integer(2_000, 8_000)])));
    await hold();
    await send(tenants, root, setLimit(owner, null));
  },
  async alarm(tenants) {
    tenants.restrictions.begin(everybody);
    await send(tenants, root, setAlarm("ACTIVATE"));
    await hold();
    await send(tenants, root, setAlarm("DEACTIVATE"));
  },
  async "revoked permission"(tenants) {
    await send(
      tenants,
      root,
      etcdCall("Auth/RoleRevokePermission", { role: customerRole, key: vaultKey }),
    );
    await hold();
    await send(tenants, root, permitCustomer);
  },
  async drop(tenants) {
    const owner = random().pick([...limitedOwners, catalogUser.owner]);
    const scope = random().pick(["timers", "effects", "all"] as const);
    const reply = await send(tenants, root, drop(owner, scope));
    if (owner !== shopUser.owner && "value" in reply)
      throw new Violation(guardsHold, `it has dropped "${scope}" of ${owner} without a permit`);
  },
  compaction: (tenants) =>
    send(tenants, root, {
      name: "KV/Compact",
      run: async (call) => runMethod(call, "KV/Compact", { revision: await drawRevision(call) }),
    }),
  reclaiming: (tenants) =>
    send(tenants, root, {
      name: "reclaim",
      run: ({ service, caller, signal }, { services }) =>
        reclaimAnonymousShare(
          { services, executeRequest: (request) => service.store.executeRequest(request, signal) },
          { caller, isForced: true, blockSigners: false, keepRest: false },
        ),
    }),
};

/** Root pulls a few of its levers, one after another. */
export async function pullLevers(tenants: Tenants): Promise<void> {
  const kinds = Array.from({ length: 3 }, () => random().pick(Object.entries(levers)));
  while (!tenants.isOver) {
    const [name, pull] = random().pick(kinds);
    note(() => `lever: ${name}`);
    await pull(tenants);
    await hold();
  }
}

/** Ends the restrictions whose release was lost in a fault. */
export async function releaseLevers(tenants: Tenants): Promise<void> {
  await insist(tenants, root, setAlarm("DEACTIVATE"));
  for (const owner of limitedOwners) await insist(tenants, root, setLimit(owner, null));
}

/** However much the shop has stored, it works again once root has dropped that. */
export async function freeShop(tenants: Tenants): Promise<void> {
  await insist(tenants, root, drop(shopUser.owner, "timers"));
  await insist(tenants, root, drop(shopUser.owner, "effects"));
  await insist(tenants, shopUser, serviceCall("shop", "POST /orders", "x".repeat(1_000)));
}

function drop(owner: string, scope: DropRound["scope"]): Action<void> {
  return {
    name: `drop ${scope} of ${owner}`,
    async run(call, node) {
      let after: string | null = null;
      do {
        const { result } = await nodeCommand(dropService, { owner, scope, after }).run(call, node);
        ({ after } = JSON.parse(result) as DropResult);
      } while (after !== null);
    },
  };
}

/** The hosts restart members, which may change their services, and cut off a leader that has just compared a guess. */
export async function disturbMembers(tenants: Tenants): Promise<void> {
  const { machines, network } = tenants.cluster;
  while (!tenants.isOver) {
    const cutOff = random().chance(0.7) ? await isolateAtNextGuess(tenants) : undefined;
    if (cutOff === undefined) {
      const machine = (random().chance(0.5) && findLeader(tenants)) || pickMachine(tenants);
      await restart(tenants, [machine], { isPowerFailure: false });
    } else {
      await restart(tenants, random().pick([[], [cutOff], machines]), { isPowerFailure: true });
      await hold();
      network.isolated.delete(memberAt(cutOff.site));
    }
    await sleep(random().integer(2_000, 5_000));
  }
}

/** @returns undefined if the vault compares no guess for a while */
async function isolateAtNextGuess(tenants: Tenants): Promise<Machine | undefined> {
  const { machines, network } = tenants.cluster;
  let leader: Machine | undefined;
  await new Promise<void>((resolve) => {
    post(outside, 2_000, resolve);
    tenants.onEvaluate = () => {
      tenants.onEvaluate = null;
      note(() => "fault: cut off during a guess");
      leader = machines.find(({ running }) => running?.process === currentProcess());
      if (leader !== undefined) network.isolated.add(memberAt(leader.site));
      post(outside, 0, resolve);
    };
  });
  tenants.onEvaluate = null;
  return leader;
}
