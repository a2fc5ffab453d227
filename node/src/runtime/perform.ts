/** Executes the core's effects, except for persist and send, which belong to the runner. */
import type { Checkpoint } from "../consensus/checkpoints/checkpoint.ts";
import type { FetchFiles, Halt, Note } from "../consensus/effect.ts";
import type { Input } from "../consensus/input.ts";
import type { Hash } from "../consensus/state/ids.ts";
import type { Replica } from "../consensus/state/replica.ts";
import { maySignCheckpoint } from "../stateMachine/backup/recovery.ts";
import type { Calls } from "./calls/calls.ts";
import type { ForwardedWrites } from "./calls/forwardedWrites.ts";
import type { ContractRequester } from "./contract/contractRequests.ts";
import type { MemberNames } from "./contract/memberNames.ts";
import type { Log, SignCheckpoint } from "./ports.ts";
import { describeVote } from "./report/describeVote.ts";
import type { ElectionLog } from "./report/electionLog.ts";
import type { ExternalEffect } from "./runner.ts";
import type { Captured } from "./state/captures.ts";
import type { CommitEvents, Replicated } from "./state/replicated.ts";

/** EX_TEMPFAIL: start again as a new boot. */
export const exitReplaced = 75;
/** EX_SOFTWARE: an invariant is broken, and starting again would not help. */
export const exitInvariant = 70;

export type PerformerOptions = {
  readonly replicated: Replicated;
  readonly calls: Calls;
  readonly forwardedWrites: ForwardedWrites;
  readonly contractRequester: ContractRequester;
  readonly signCheckpoint: SignCheckpoint;
  readonly input: (input: Input) => void;
  /** Called when the state was hashed for a mark, and nothing has been applied since. */
  readonly onStateHashed: () => void;
  readonly fetchFiles: (effect: FetchFiles) => void;
  readonly refreshView: () => void;
  readonly snapshotEvery: number;
  readonly maySnapshotAt: (index: number) => boolean;
  readonly log: Log;
  readonly names: Pick<MemberNames, "forWallet">;
  readonly elections: Pick<ElectionLog, "write">;
  readonly onInternalError: (error: unknown) => void;
  readonly onHalt: (exitCode: number, reasonText: string) => void;
};

/** Invariant: after it has called `onHalt`, it executes and signs nothing more. */
export function createPerformer(
  options: PerformerOptions,
): (effect: ExternalEffect, replica: Replica) => void {
  const { replicated, calls, forwardedWrites, contractRequester } = options;
  const halter = createHalter(options);
  const sign = createSigner(options, halter);
  const events: CommitEvents = {
    onOutcome: calls.onOutcome,
    onStateHashed(index, stateHash) {
      options.onStateHashed();
      options.input({ kind: "state-hashed", index, stateHash });
    },
    onDivergence: halter.onDivergence,
    onApplied,
  };
  let appliedTerm = replicated.appliedTerm();

  function onApplied(): void {
    if (halter.isHalted()) return;
    calls.onApplied(replicated.appliedIndex());
    if (replicated.appliedTerm() !== appliedTerm) {
      appliedTerm = replicated.appliedTerm();
      calls.onTermApplied(appliedTerm);
      forwardedWrites.onTermApplied(appliedTerm);
    }
    replicated.capture(options.snapshotEvery, onCaptured, options.maySnapshotAt);
  }

  function onCaptured(captured: Captured): void {
    if (!halter.isHalted()) options.input({ kind: "state-captured", ...captured });
  }

  return (effect, replica) => {
    if (halter.isHalted()) return;
    switch (effect.kind) {
      case "commit":
        replicated.commit(effect.entries, events);
        break;
      case "restore":
        calls.onSnapshot(effect.snapshot.at);
        forwardedWrites.onSnapshot(effect.snapshot.at);
        replicated.restore(effect.snapshot).then(onApplied, options.onInternalError);
        break;
      case "fetch-files":
        options.fetchFiles(effect);
        break;
      case "sign-checkpoint":
        sign(effect.checkpoint);
        break;
      case "appended":
        calls.onAppended(effect);
        break;
      case "declined":
        calls.onDeclined(effect);
        break;
      case "read-ready":
        calls.onReadReady(effect);
        break;
      case "refresh-view":
        options.refreshView();
        break;
      case "note":
        logNote(effect, options);
        break;
      case "halt":
        halter.onHalt(effect);
        break;
      default:
        if (replica.view !== null) contractRequester.submit(effect, replica.view);
    }
  };
}

const sentences: Partial<Record<Note["event"], string>> = {
  "rollback-detected":
    "rollback-detected: the members' logs lack the anchor on the chain, so they wait: bring back a disk that holds it",
  "anchor-lost":
    "the chain has dropped an anchor, or this node's RPC endpoints lag: the leader sends it again",
};

function logNote(note: Note, { log, names, elections }: PerformerOptions): void {
  const line = describeVote(note, names);
  if (line !== null) elections.write(line);
  else
    log[note.severity]({ event: note.event, ...note.detail }, sentences[note.event] ?? note.event);
}

type Halter = {
  isHalted(): boolean;
  onHalt(halt: Halt): void;
  onDivergence(checkpoint: Checkpoint, ownHash: Hash): void;
};

function createHalter({ log, onHalt }: PerformerOptions): Halter {
  let isHalted = false;

  function halt(exitCode: number, fields: object, reasonText: string): void {
    isHalted = true;
    log.error(fields, reasonText);
    onHalt(exitCode, reasonText);
  }

  return {
    isHalted: () => isHalted,
    onHalt({ reason, detail }) {
      halt(reason === "invariant" ? exitInvariant : exitReplaced, { reason }, detail);
    },
    onDivergence({ index, stateHash: expected }, ownHash) {
      const reasonText =
        `the state at index ${index} has the hash ${ownHash} here, ` +
        `but ${expected} in the log's checkpoint: the same entries produced different states ` +
        "on this replica and on the leader that wrote the checkpoint, so this replica stops instead of serving its state";
      halt(exitInvariant, { reason: "divergence", index, own: ownHash, expected }, reasonText);
    },
  };
}

/** Signs checkpoints that match this replica's own state. */
function createSigner(
  { replicated, signCheckpoint, input, log }: PerformerOptions,
  halter: Halter,
): (checkpoint: Checkpoint) => void {
  function signIfEqual(checkpoint: Checkpoint, ownHash: Hash | undefined): void {
    const { index, stateHash } = checkpoint;
    if (halter.isHalted()) return;
    if (ownHash === undefined) {
      log.debug(
        { index },
        "a checkpoint was not signed: this member has no state hash for its index",
      );
      return;
    }
    if (ownHash !== stateHash) {
      halter.onDivergence(checkpoint, ownHash);
      return;
    }
    if (!replicated.read((_store, _moment, lookup) => maySignCheckpoint(lookup, index))) return;
    signCheckpoint(checkpoint).then(
      (signature) => {
        if (halter.isHalted()) return;
        input({ kind: "checkpoint-signed", signed: { checkpoint, signature } });
      },
      (error) => log.warn({ index, reason: String(error) }, "a checkpoint could not be signed"),
    );
  }

  return (checkpoint) =>
    replicated.stateHashAt(checkpoint.index, (ownHash) => signIfEqual(checkpoint, ownHash));
}
