/**
 * Suspensions (protocol.md, section 15). A leader may lose touch with any member at any time. Appending the suspension
 * and appending its proof are separate moves, and ordinary calls replicate them, so anything can come between.
 */
import {
  type BootKey,
  isPlaceholder,
  type MemberId,
  suspendedBoot,
  suspendingBoot,
} from "../../../node/src/consensus/state/ids.ts";
import { positionAt } from "../../../node/src/consensus/state/log.ts";
import { asLeader } from "../../../node/src/consensus/state/replica.ts";
import { letterOf } from "../names.ts";
import {
  type Cluster,
  createDraft,
  type Draft,
  type Envelope,
  formatBootName,
  type Machine,
} from "./cluster.ts";
import { connect, deliver, tickMs } from "./conversations.ts";
import { advanceTime, suspendAfterMs } from "./machine.ts";
import type { Option } from "./option.ts";

export function* suspensionOptions({ machines }: Cluster, at: number): Generator<Option> {
  const { boot, replica } = machines[at] as Machine;
  const { leadership, membership } = replica;
  if (leadership?.stage !== "active") return;
  const name = formatBootName(boot.bootKey);
  for (const [member, valid] of membership.valid) {
    if (member === boot.member || valid === suspendedBoot) continue;
    yield isPlaceholder(valid)
      ? {
          text: `prove the suspension of ${letterOf(member)} at ${name}`,
          costs: [],
          change: (draft) => waitForEntry(draft, at, member, suspendedBoot, tickMs),
        }
      : {
          text: `suspend ${letterOf(member)} at ${name}`,
          costs: ["suspensions"],
          change: (draft) => waitForEntry(draft, at, member, suspendingBoot, suspendAfterMs * 2),
        };
  }
}

/** Time passes for a leader that does not hear `member`. Returns true once its log has `key` in that member's place. */
function waitForEntry(
  draft: Draft,
  at: number,
  member: MemberId,
  key: BootKey,
  waitMsMax: number,
): boolean {
  const signsOfLife = listSignsOfLife(draft, at, member);
  for (let waitedMs = 0; waitedMs < waitMsMax; waitedMs += tickMs) {
    for (const envelope of signsOfLife) deliver(draft, envelope);
    advanceTime(draft, at, tickMs);
    if ((draft.machines[at] as Machine).replica.membership.valid.get(member) === key) return true;
  }
  return false;
}

/** The other followers get no new entries. They repeat their last acks, and report that they miss `silent` too. */
function listSignsOfLife(cluster: Cluster, at: number, silent: MemberId): readonly Envelope[] {
  const { boot: to, replica } = cluster.machines[at] as Machine;
  const leadership = asLeader(replica);
  if (leadership === null) return [];
  const { term, progress } = leadership;
  return cluster.machines.flatMap(({ boot: from, ended }, place): Envelope[] => {
    const follower = progress.get(from.bootKey);
    if (ended || follower?.mode !== "stream" || from.member === silent) return [];
    const { status, matchIndex, round } = follower;
    const matchHash = positionAt(replica.log, matchIndex)?.hash;
    const report = connect(createDraft(cluster), place, at)
      .map(({ message }) => message)
      .find((message) => message.kind === "report");
    if (matchHash === undefined || report === undefined) return [];
    return [
      { from, to, message: { kind: "ack", term, status, matchIndex, matchHash, round } },
      { from, to, message: { ...report, silent: [silent] } },
    ];
  });
}
