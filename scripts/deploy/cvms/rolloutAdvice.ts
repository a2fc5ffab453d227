/** The advice that the operator gets when a rollout waits for a long time, or gives up. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { adviseReplacement } from "./lostMembers.ts";
import { isServing, observeCluster } from "./observeCluster.ts";
import type { OtherMember } from "./otherMembers.ts";
import type { Placed, Rollout } from "./rollout.ts";

export function createAdvice(
  rollout: Rollout,
  placed: Placed,
  listSilent: () => readonly string[],
) {
  return {
    advise: async () =>
      adviseOnTimeout(rollout, listSilent(), await rollout.fetchOthers().catch(() => [])),
    findWarning: () => warnOfHang(rollout, placed),
  };
}

/** The members blame a silent one's machine, and recommend a cold start without it, which would not help here. */
async function warnOfHang(rollout: Rollout, placed: Placed): Promise<string | null> {
  if (!rollout.wayBack && (await rollout.fetchOthers()).length === 0) return null;
  const cluster = await observeCluster(rollout, placed);
  if (isServing(cluster)) return null;
  const silent = cluster.own.find(
    ({ member, state }) =>
      !member.hasOtherFile && member.cvm.state === "running" && state.bootKey === null,
  );
  if (silent === undefined || !rollout.wayBack) {
    const down = cluster.others.filter(({ state }) => state.bootKey === null);
    // Without a leader, a revocation would remove nobody.
    return down.length === 0
      ? null
      : `no member serves, and some are down: ${adviseOnOthers({}, down)}`;
  }
  return `no member serves, and the new release may hang at ${silent.member.name}. If this lasts, stop this run; ${rollout.wayBack}`;
}

/** The provider may report any state for a CVM on a dead host, so a member's silence is the only sure sign. */
function adviseOnTimeout(
  { members, wayBack, replacementAdvice }: Rollout,
  silent: readonly string[],
  others: readonly OtherMember[],
): string {
  // The caller adds `wayBack` to every failure.
  const undo = wayBack
    ? "if a value is at fault, deploy the earlier one"
    : "if the release or a value is at fault, deploy the earlier release or value";
  if (silent.length === 0) return undo;
  const responding = others.filter(({ state }) => state.bootKey !== null);
  const left = members.length - silent.length + responding.length;
  const hasQuorum = left >= quorumSize(members.length + others.length);
  const loss = hasQuorum
    ? `; ${replacementAdvice ?? adviseReplacement(silent, members.length)}`
    : "";
  return `check that this machine can reach ${silent.join(", ")}; ${undo}${loss}`;
}

export function adviseOnOthers(
  rollout: Pick<Rollout, "adviseOnOthers">,
  down: readonly OtherMember[],
): string {
  const repair = `whoever runs ${down.map(({ name }) => name).join(", ")} must repair that, which a holder does with \`dstack-cluster join\``;
  return [repair, rollout.adviseOnOthers?.(down)].filter(Boolean).join(", or ");
}
