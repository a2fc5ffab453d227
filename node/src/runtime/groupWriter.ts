/**
 * Group commit: passes the core's writes to the journal in groups. While one group is being written, new writes collect
 * in the next group.
 *
 * Invariant: a `durable` message is sent only after every write that came before it has been persisted.
 *
 * A full or hung disk may keep a group in progress for days, while the replica keeps running. So the size of the next
 * group is bounded: a snapshot replaces entries that the replica itself has dropped, and the oldest messages are
 * discarded.
 */

import type { Persist, Send, Write } from "../consensus/effect.ts";
import type { Persisted } from "../consensus/input.ts";
import type { Entry } from "../consensus/state/entry.ts";
import { term } from "../consensus/state/ids.ts";
import { sliceEntries } from "../consensus/state/log.ts";
import type { Replica } from "../consensus/state/replica.ts";
import type { Snapshot } from "../consensus/state/snapshot.ts";
import { ClusterError } from "../errors.ts";
import type { Journal } from "./ports.ts";

export type GroupWriterOptions = {
  readonly journal: Pick<Journal, "write">;
  readonly send: (effect: Send) => void;
  readonly onInternalError: (error: unknown) => void;
};

export type GroupWriter = {
  /** @param replica the state after the step that asked for these writes */
  persist(effect: Persist, replica: Pick<Replica, "log" | "promised">): void;
  send(effect: Send): void;
  /** Starts the collected group, unless one is in progress. */
  flush(): void;
  /** The entries that wait to be written, or to be sent after a write. */
  listEntries(): readonly Entry[];
  idle(): Promise<void>;
};

/** Maximum number of messages that wait for one group. The protocol repeats lost messages. */
export const heldSendsMax = 4_096;

type Group = { writes: Write[]; sends: Send[]; persisted: Persisted };

export function createGroupWriter(
  { journal, send, onInternalError }: GroupWriterOptions,
  report: (persisted: Persisted) => void,
): GroupWriter {
  let nextGroup: Group | null = null;
  let inFlight: Group | null = null;
  let write: Promise<void> = Promise.resolve();

  /** A stopping node abandons the writes that its disk refuses. They were never acknowledged as durable. */
  function onFailure(error: unknown): void {
    if (!(error instanceof ClusterError && error.fault.code === "storage.closed"))
      onInternalError(error);
  }

  function flush(): void {
    if (nextGroup === null || inFlight !== null) return;
    const group = nextGroup;
    inFlight = group;
    nextGroup = null;
    write = journal.write(group.writes).then(() => {
      inFlight = null;
      for (const effect of group.sends) send(effect);
      report(group.persisted);
      flush();
    }, onFailure);
  }

  function persistSnapshot(snapshot: Snapshot, writes: readonly Write[], log: Replica["log"]) {
    // A queued `install` would overwrite this snapshot, after which its own files may be deleted already.
    const isOutdated = (pending: Write) =>
      pending.kind === "install" ||
      (pending.kind === "entries" && pending.after < log.before.index);
    if (nextGroup === null || !nextGroup.writes.some(isOutdated)) {
      // Write the snapshot outside the groups: no message depends on it, and a large snapshot takes time.
      journal.write(writes).catch(onFailure);
      return;
    }
    const after = snapshot.at.index;
    nextGroup.writes = replaceLog(nextGroup.writes, [
      { kind: "install", snapshot },
      { kind: "entries", after, entries: sliceEntries(log, after, log.last.index) },
    ]);
  }

  return {
    persist({ writes }, { log, promised }) {
      const [first] = writes;
      if (writes.length === 1 && first?.kind === "snapshot") {
        persistSnapshot(first.snapshot, writes, log);
        return;
      }
      const persisted: Persisted = {
        kind: "persisted",
        promisedTerm: promised?.term ?? term(0),
        lastIndex: log.last.index,
        lastHash: log.last.hash,
      };
      nextGroup ??= { writes: [], sends: [], persisted };
      if (first?.kind === "install") nextGroup.writes = replaceLog(nextGroup.writes, writes);
      else nextGroup.writes.push(...writes);
      nextGroup.persisted = persisted;
    },
    send(effect) {
      const group = nextGroup ?? inFlight;
      if (effect.after === "now" || group === null) {
        send(effect);
        return;
      }
      if (group.sends.length >= heldSendsMax) group.sends.splice(0, heldSendsMax / 2);
      group.sends.push(effect);
    },
    flush,
    listEntries: () => [inFlight, nextGroup].flatMap(listEntries),
    async idle() {
      await write;
    },
  };
}

function listEntries(group: Group | null): Entry[] {
  if (group === null) return [];
  const holders = [...group.writes, ...group.sends.map(({ message }) => message)];
  return holders.flatMap((holder) => ("entries" in holder ? holder.entries : []));
}

/**
 * Replaces the queued writes to the log. The damage mark of a disk is still cleared only after the log is durable.
 *
 * @param replacement begins with an `install`
 */
function replaceLog(queuedWrites: readonly Write[], replacement: readonly Write[]): Write[] {
  const findLast = (writeKind: Write["kind"]) =>
    queuedWrites.filter(({ kind }) => kind === writeKind).slice(-1);
  return [
    ...findLast("promise"),
    ...findLast("omissions"),
    ...replacement,
    ...findLast("clear-damage"),
  ];
}
