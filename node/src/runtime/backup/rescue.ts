/**
 * A rescue is a backup that one member takes without a quorum. It has the state at the end of that member's log.
 *
 * The member cannot know which of its last entries were acknowledged, so it applies them all. A deposed leader may also
 * have entries in whose place the cluster has committed others. So the file's checkpoint claims only what is certain: its
 * index is the last one that the member knows to be committed, and it has no log root. A declaration of a recovery repeats
 * that checkpoint, and so can neither hide its distance from the anchor nor call a lost entry kept.
 *
 * The wallet signs a text, and not the checkpoint. Such a signature could complete a certificate, or convict this member.
 */
import { entryAt, sliceEntries } from "../../consensus/state/log.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import type { Steps } from "../../store/steps.ts";
import { CallError } from "../calls/calls.ts";
import { clientWork } from "../lib/clientWork.ts";
import type { ChainView } from "../ports.ts";
import { toPrefixedHex } from "../proofs/certificates.ts";
import { noLogRoot } from "../proofs/certified.ts";
import type { RebuiltState } from "../state/rebuildState.ts";
import type { Replicated } from "../state/replicated.ts";
import { type BackupHeader, describeRescue } from "./format.ts";
import { describeContract, type LastSigned } from "./lastSigned.ts";
import { listKeys, type SignedState } from "./signedState.ts";

export type RescueOptions = {
  readonly replicated: Pick<Replicated, "appliedIndex" | "hold" | "rebuild">;
  readonly replica: () => Pick<Replica, "log" | "commitIndex" | "membership" | "wallMs">;
  readonly lastSigned: Pick<LastSigned, "get">;
  readonly chainView: () => { readonly view: ChainView } | null;
  readonly cluster: { readonly chainId: number; readonly contract: string };
  readonly signText: (text: string) => string;
};

export type RescueDetails = Pick<BackupHeader, "time" | "index" | "genesis" | "block" | "rescue">;

/** @throws CallError */
export async function listRescuedState<Extra>(
  options: RescueOptions,
  readExtra: (state: RebuiltState, details: RescueDetails) => Steps<Extra>,
): Promise<SignedState<Extra>> {
  const { replicated, cluster } = options;
  const replica = options.replica();
  const { log } = replica;
  const signed = options.lastSigned.get();
  const view = options.chainView()?.view;
  const contract = signed ?? (view && describeContract(view));
  const committedIndex = findCommittedIndex(replica);
  if (committedIndex === 0) {
    const reason = "this member has no committed entry: ask another, or restore the last backup";
    throw new CallError({ code: "command.refused", reason }, reason);
  }
  if (contract === undefined || replicated.appliedIndex() < log.before.index) {
    const reason = "this member is still reading the contract or a snapshot";
    throw new CallError({ code: "node.unavailable", reason }, reason);
  }
  const hold = replicated.hold();
  try {
    const state = await clientWork.runSteps(replicated.rebuild(log));
    const lists = await clientWork.runSteps(listKeys(state.store, state.moment));
    await clientWork.runSteps(hold.narrowValues([lists.data], "backup"));
    const certified = {
      chainId: cluster.chainId,
      contract: toPrefixedHex(cluster.contract.slice(2)),
      checkpoint: {
        beginning: toPrefixedHex(replica.membership.beginning),
        index: committedIndex,
        logRoot: noLogRoot,
        stateHash: toPrefixedHex(state.stateHash),
      },
      signatures: [],
    };
    const { term, index } = log.last;
    const signature = options.signText(describeRescue(certified, log.last));
    const details = {
      time: Math.round(entryAt(log, index)?.timeMs ?? signed?.timeMs ?? replica.wallMs),
      index,
      genesis: contract.genesis,
      block: contract.block,
      rescue: { term, index, signature },
    };
    const extra = await clientWork.runSteps(readExtra(state, details));
    return { moment: state.moment, certified, ...lists, extra, release: hold.releaseValues };
  } catch (error) {
    hold.releaseValues();
    throw error;
  } finally {
    hold.releaseHistory();
  }
}

/** A restart forgets the commit index. But a leader appends a checkpoint only after the entries that it covers are committed. */
function findCommittedIndex({ log, commitIndex }: Pick<Replica, "log" | "commitIndex">): number {
  return sliceEntries(log, commitIndex, log.last.index).reduce(
    (index, { body }) =>
      body.kind === "checkpoint" ? Math.max(index, body.checkpoint.index) : index,
    commitIndex,
  );
}
