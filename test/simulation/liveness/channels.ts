/**
 * Which starts and channels attestation owes a connected majority (protocol.md, 14.3 and 14.4).
 *
 * This goes by the true state of each endpoint, and by all that a process has ever learned. It calls none of the node's
 * decisions, so a node that forgets an admission or misjudges a block cannot excuse itself.
 */
import { isDeepStrictEqual } from "node:util";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { ChainView } from "../../../node/src/runtime/ports.ts";
import { lacksRecord } from "../attestation/handshake.ts";
import { type Attester, attesters, listResponding, readClock } from "../attestation/knowledge.ts";
import { acceptEachOther } from "../process/attestation.ts";
import { isKnownTo } from "../world/channels.ts";
import type { Host } from "../world/host.ts";
import { fitsStoredView } from "../world/machines.ts";

export type MissingChannel = {
  readonly description: string;
  /** False if section 14 lets it wait for the chain, or if a removed member must register again. */
  readonly isOwed: boolean;
};

const hourMs = 3_600_000;

export function listMissingChannels(majority: readonly Host[]): readonly MissingChannel[] {
  const boots = majority
    .flatMap(({ processes }) => processes)
    .flatMap((process) => attesters.get(process) ?? []);
  return boots.flatMap((verifier) => {
    const { process, latest, verified, failures } = verifier;
    if (latest === null)
      return [{ description: `${process.name} has not started`, isOwed: mustStart(verifier) }];
    return boots
      .filter(
        (prover) => wantChannel(verifier, prover) && !verified.has(prover.process.boot.bootKey),
      )
      .map((prover) => {
        const { name, boot } = prover.process;
        return {
          description: `${process.name} has not accepted ${name} (${failures.get(boot.bootKey)?.problem})`,
          isOwed: mustAccept(verifier, prover) && mustAccept(prover, verifier),
        };
      });
  });
}

function wantChannel({ process: one }: Attester, { process: other }: Attester): boolean {
  return (
    one.site !== other.site &&
    isKnownTo(one.replica(), other.boot.member) &&
    isKnownTo(other.replica(), one.boot.member) &&
    acceptEachOther(one, other)
  );
}

function mustStart(starting: Attester): boolean {
  const { stored, process } = starting;
  if (stored === null || !fitsStoredView(process, stored.view.view)) return false;
  return stored.admissions.some(({ machine }) =>
    hasWitnesses(starting, stored.view, { machine, process }),
  );
}

function mustAccept(verifier: Attester, prover: Attester): boolean {
  const { world, process, learnedAtMs, latest, stored } = verifier;
  const { chain } = world;
  if (verifier.verified.has(prover.process.boot.bootKey)) return true;
  if (latest === null || lacksRecord(verifier, prover)) return false;
  const { view } = latest;
  if (chain.isWorking()) return true;
  const endpoint = chain.endpoints[process.site];
  const isDown = endpoint?.away === true;
  const responds = !isDown && endpoint?.flapping === null;
  const learnedMs = learnedAtMs.get(prover.machine.deviceId);
  const isOnDisk = stored?.admissions.some(({ machine }) =>
    isDeepStrictEqual(machine, prover.machine),
  );
  const isConfirmed =
    isOnDisk && hasWitnesses(verifier, view, { machine: prover.machine, process });
  if (!responds && learnedMs === undefined && !isConfirmed) return false;
  const ownViewMs = latest.isStored ? undefined : view.block.timestampMs;
  const readTimes = [
    ...(isDown ? [] : [chain.showBlocks(process.site).head.timestampMs]),
    ...(responds ? [] : [learnedMs, ownViewMs]),
  ];
  if (readTimes.every((atMs) => atMs !== undefined && readClock(world) - atMs <= hourMs))
    return true;
  return hasView(prover, view) && hasWitnesses(verifier, view, prover);
}

/** Whether a quorum without the member of `process` responds, has this view, and has learned of the machine. */
function hasWitnesses(
  asking: Attester,
  view: ChainView,
  { machine, process }: Pick<Attester, "machine" | "process">,
): boolean {
  const members = view.members.filter(({ id, revoked }) => !revoked && id !== process.boot.member);
  const witnesses = listResponding(asking, { ...view, members, pending: [] }).filter(
    (other) =>
      hasView(other, view) && (other === asking || other.learnedAtMs.has(machine.deviceId)),
  );
  return witnesses.length >= quorumSize(view.members.length);
}

function hasView({ latest }: Attester, view: ChainView): boolean {
  const toCompared = ({ view: { roster, pending, revoked, beginnings } }: ChainView) => [
    roster.hash,
    pending,
    revoked,
    beginnings,
  ];
  return latest !== null && isDeepStrictEqual(toCompared(latest.view), toCompared(view));
}
