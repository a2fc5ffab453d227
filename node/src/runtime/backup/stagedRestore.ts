/**
 * Builds the files of a restore, and switches to them. Any member can take any request.
 *
 * 1. The command sends the keys in batches. The member that receives a batch commits its index, which has the keys,
 *    revisions, hashes and short values. It then writes the large values straight into value files, past the log.
 * 2. The others copy the files and verify each value, with the transfer that snapshots use (stagedCopies.ts).
 * 3. A member computes the state's hash from the indexes, and compares it with the hash that the old members signed.
 *    A snapshot of etcd's API has no such hash.
 * 4. One log entry switches to the new keys. It waits for members that are still copying. A member that was down
 *    fetches the values when it returns.
 * 5. The uploaded files follow, and the services adapt their tables.
 *
 * Until the switch, nothing depends on the value files: a batch that gets lost is sent again.
 *
 * Invariant: the switch is proposed only when the batches have the signed state hash, and a quorum of the roster has
 * reported for each batch that its values are verified and durable.
 */
import { setTimeout as pause } from "node:timers/promises";
import { quorumSize } from "../../consensus/state/quorum.ts";
import { getErrorMessage } from "../../errors.ts";
import {
  damagedReason,
  type RestoreCommand,
  type RestoreStatus,
  replacedReason,
} from "../../stateMachine/backup/commands.ts";
import { type RestoreProgress, readProgress } from "../../stateMachine/backup/progress.ts";
import {
  findBatch,
  listBatches,
  type StagedBatch,
} from "../../stateMachine/backup/stagedBatches.ts";
import type { Sha256 } from "../../store/stateTree.ts";
import { CallError } from "../calls/calls.ts";
import { clientWork } from "../lib/clientWork.ts";
import type { Member } from "../memberTypes.ts";
import type { NodeApi } from "../nodeApi.ts";
import type { NodeState } from "../nodeState.ts";
import { type CheckedBatches, checkBatches } from "./checkBatches.ts";
import type { PrivateSeal } from "./privateSeal.ts";
import { requireRoom } from "./restoreLimits.ts";
import { splitBatch } from "./splitBatch.ts";

/** Identifies the caller and its restore. */
export type Restorer = { readonly caller: string | null; readonly ticket: string };

/** `missing` has the positions of the batches that too few members have. Send those again. */
export type SwitchStatus = RestoreStatus & { readonly missing?: readonly number[] };

/** Both functions throw CallError. */
export type StagedRestore = {
  /**
   * @param bytes records as in splitBatch.ts; they are overwritten
   * @param isSealed whether the bytes are instead the age file of a `sealed` frame
   */
  stage(
    restorer: Restorer,
    position: number,
    bytes: Uint8Array,
    isSealed?: boolean,
  ): Promise<RestoreStatus>;
  /** Repeat this until the phase is `switched`. */
  switch(restorer: Restorer): Promise<SwitchStatus>;
};

export type StagedRestoreOptions = {
  readonly service: Pick<NodeApi, "store">;
  readonly nodeState: NodeState;
  readonly sha256: Sha256;
  readonly privateSeal: PrivateSeal;
  readonly clock?: { nowMs(): number; pause(ms: number): Promise<unknown> };
};

type Context = Required<StagedRestoreOptions> & {
  send(caller: string | null, command: RestoreCommand, records?: string): Promise<RestoreStatus>;
};

/** The work before a switch, which may outlast a request. */
type Preparation = {
  readonly revision: number;
  checked: CheckedBatches | null;
  /** The highest number of verified copies so far, and when it was reached. */
  copies: { readonly count: number; readonly sinceMs: number } | null;
};

const pollMs = 50;
/** A request for the switch returns after this time, so that no proxy cuts it off. */
const requestMsMax = 5_000;
/** Reachable members are waited for, until none has verified another batch for this long. */
const stalledMs = 10_000;

export function createStagedRestore(
  options: StagedRestoreOptions,
  send: Context["send"],
): StagedRestore {
  const { clock = { nowMs: () => performance.now(), pause } } = options;
  const context = { ...options, clock, send };
  let preparation: Preparation | null = null;
  return {
    stage: (...args) => stage(context, ...args),
    async switch({ caller, ticket }) {
      const status = await send(caller, { ticket, step: "status" });
      const state = await readStaging(context);
      if (state === null) return status;
      const { progress, staging, batches } = state;
      if (progress.position !== state.recordCount)
        throw refusal(`only ${progress.position} of ${state.recordCount} records are staged`);
      const { revision, bytes: diskBytes } = staging;
      if (preparation?.revision !== revision) preparation = prepare(context, state);
      const outcome = await waitUntilPrepared(context, preparation, batches);
      if ("missing" in outcome) return { ...status, ...outcome };
      if ("problem" in outcome) {
        throw refusal(
          `${damagedReason}: ${outcome.problem}; restore another one with --start-over`,
        );
      }
      const { memoryBytes, ...counts } = outcome;
      requireRoom(options.service.store.size(), { memoryBytes, diskBytes });
      return await send(caller, { ticket, step: "switch", revision, ...counts });
    },
  };
}

async function stage(
  context: Context,
  { caller, ticket }: Restorer,
  position: number,
  received: Uint8Array,
  isSealed = false,
): Promise<RestoreStatus> {
  const { service, sha256, send } = context;
  const progress = await service.store.read("linearizable", (_store, _moment, lookup) =>
    readProgress(lookup),
  );
  if (progress?.staging === undefined) return await send(caller, { ticket, step: "status" });
  if (progress.ticketHash !== sha256(Buffer.from(ticket, "latin1"))) throw refusal(replacedReason);
  const { files } = requireMember(context);
  const { belongsInFile } = files.staged;
  const bytes = isSealed ? await unseal(context, progress, received) : received;
  const split = await clientWork.runSteps(
    splitBatch(bytes, { progress, sha256, belongsInFile, isSealed }),
  );
  if (split === null || split.count === 0) throw refusal("expected the records of a backup");
  const { count, index, values } = split;
  const { length } = values;
  if (position + count > (progress.staged?.recordCount ?? 0))
    throw refusal("the backup has more items than it declared");
  const size = service.store.size();
  requireRoom(size, { memoryBytes: size.memory.liveBytes, diskBytes: progress.staging.bytes });
  if (!(await files.hasFreeSpace()))
    throw unavailable("this member's disk is nearly full: enlarge it");
  const batchFields = { stagingId: progress.staging.id, position, count, length };
  const status = await send(caller, { ticket, step: "stage", ...batchFields }, index);
  if (length === 0) return status;
  const batch = await service.store.read("linearizable", (store, { system }) =>
    findBatch(store, system, position),
  );
  // The index has the hash of each value. So if it is the same, these are the batch's values, whoever staged it.
  if (batch?.index !== index) return status;
  await files.staged.write(batch, values).catch((error: unknown) => {
    throw unavailable(`the values could not be stored: ${getErrorMessage(error)}`);
  });
  return status;
}

async function unseal(
  { privateSeal }: Context,
  { hasPrivateState }: RestoreProgress,
  sealed: Uint8Array,
): Promise<Uint8Array> {
  if (!hasPrivateState) throw refusal("expected no private state in this restore");
  const bytes = await privateSeal.decrypt(sealed);
  if (bytes !== null) return bytes;
  throw refusal(
    `${damagedReason}: this cluster cannot open its private state; restore another one with --start-over`,
  );
}

type StagingState = NonNullable<Awaited<ReturnType<typeof readStaging>>>;

function readStaging({ service }: Context) {
  return service.store.read("linearizable", (store, moment, lookup) => {
    const progress = readProgress(lookup);
    if (progress?.staging === undefined) return null;
    return {
      progress,
      staging: progress.staging,
      recordCount: progress.staged?.recordCount ?? 0,
      batches: listBatches(store, moment.system),
      usedRevision: moment.data,
    };
  });
}

function prepare(
  context: Context,
  { staging, batches, progress, usedRevision }: StagingState,
): Preparation {
  const preparation: Preparation = { revision: staging.revision, checked: null, copies: null };
  const { open } = requireMember(context).files.staged;
  const steps = checkBatches(batches, { progress, usedRevision, sha256: context.sha256, open });
  void Promise.resolve(clientWork.runSteps(steps)).then((checked) => {
    preparation.checked = checked;
  });
  return preparation;
}

/** @returns an empty `missing` if the members need more time */
async function waitUntilPrepared(
  context: Context,
  preparation: Preparation,
  batches: readonly StagedBatch[],
): Promise<CheckedBatches | { readonly missing: readonly number[] }> {
  const { clock } = context;
  for (
    const endMs = clock.nowMs() + requestMsMax;
    clock.nowMs() < endMs;
    await clock.pause(pollMs)
  ) {
    const { checked } = preparation;
    if (checked === null) continue;
    if ("problem" in checked) return checked;
    const missing = await findMissing(context, preparation, batches);
    if (missing !== null) return missing.length === 0 ? checked : { missing };
  }
  return { missing: [] };
}

/** @returns the positions of the batches that no quorum has; null while members are still copying */
async function findMissing(
  context: Context,
  preparation: Preparation,
  batches: readonly StagedBatch[],
): Promise<readonly number[] | null> {
  const reports = await requireMember(context).stagedCopies.listVerified();
  const reachable = reports.filter((report) => report !== null);
  const inFiles = batches.filter(({ length }) => length > 0);
  const countCopies = ({ revision }: StagedBatch) =>
    reachable.filter((report) => report.has(revision)).length;
  const missing = inFiles.filter((batch) => countCopies(batch) < quorumSize(reports.length));
  const count = inFiles.reduce((sum, batch) => sum + countCopies(batch), 0);
  const nowMs = context.clock.nowMs();
  if (preparation.copies === null || count > preparation.copies.count)
    preparation.copies = { count, sinceMs: nowMs };
  const isComplete = missing.length === 0 && count === inFiles.length * reachable.length;
  if (!isComplete && nowMs - preparation.copies.sinceMs < stalledMs) return null;
  preparation.copies = null;
  return missing.map(({ position }) => position);
}

function requireMember({ nodeState }: Context): Member {
  if (nodeState.member === null) throw unavailable("this node is not a member yet");
  return nodeState.member;
}

function refusal(reason: string): CallError {
  return new CallError({ code: "command.refused", reason }, reason);
}

function unavailable(reason: string): CallError {
  return new CallError({ code: "node.unavailable", reason }, reason);
}
