/**
 * Gives the core's writes to the journal in groups: while one group is in progress, the next collects.
 *
 * Invariant: a `durable` send leaves only after every persist that came before it.
 *
 * A full or hung disk may keep a group in progress for days, while the replica goes on. So the next group is bounded:
 * a snapshot replaces entries that the replica itself has dropped, and the oldest messages are lost.
 */
import type { Persist, Send, Write } from "../consensus/effect.ts";
import type { Persisted } from "../consensus/input.ts";
import { term } from "../consensus/state/ids.ts";
import { between } from "../consensus/state/log.ts";
import type { Replica } from "../consensus/state/replica.ts";
import type { Snapshot } from "../consensus/state/snapshot.ts";
import { ClusterError } from "../errors.ts";
import type { Journal } from "./ports.ts";

export type GroupWriterOptions = {
  readonly journal: Pick<Journal, "write">;
  readonly send: (effect: Send) => void;
  readonly onDefect: (error: unknown) => void;
};

export type GroupWriter = {
  /** @param replica the state after the step that asked for these writes */
  persist(effect: Persist, replica: Pick<Replica, "log" | "promised">): void;
  send(effect: Send): void;
  /** Starts the collected group, unless one is in progress. */
  flush(): void;
  idle(): Promise<void>;
};

/** Maximum number of messages that wait for one group. The protocol repeats lost messages. */
export const heldSendsMax = 4_096;

type Group = { writes: Write[]; sends: Send[]; persisted: Persisted };

export function createGroupWriter(
  { journal, send, onDefect }: GroupWriterOptions,
  report: (persisted: Persisted) => void,
): GroupWriter {
  let gathering: Group | null = null;
  let underWay: Group | null = null;
  let write: Promise<void> = Promise.resolve();

  /** A node that stops gives up the writes that its disk refuses. Nobody was told that they are durable. */
  function onFailure(error: unknown): void {
    if (!(error instanceof ClusterError && error.fault.code === "storage.closed")) onDefect(error);
  }

  function flush(): void {
    if (gathering === null || underWay !== null) return;
    const group = gathering;
    underWay = group;
    gathering = null;
    write = journal.write(group.writes).then(() => {
      underWay = null;
      for (const effect of group.sends) send(effect);
      report(group.persisted);
      flush();
    }, onFailure);
  }

  function persistSnapshot(snapshot: Snapshot, writes: readonly Write[], log: Replica["log"]) {
    const isOutdated = (one: Write) => one.kind === "entries" && one.after < log.before.index;
    if (gathering === null || !gathering.writes.some(isOutdated)) {
      // No message depends on it, and a large one takes time.
      journal.write(writes).catch(onFailure);
      return;
    }
    const after = snapshot.at.index;
    gathering.writes = replaceLog(gathering.writes, [
      { kind: "install", snapshot },
      { kind: "entries", after, entries: between(log, after, log.last.index) },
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
      gathering ??= { writes: [], sends: [], persisted };
      if (first?.kind === "install") gathering.writes = replaceLog(gathering.writes, writes);
      else gathering.writes.push(...writes);
      gathering.persisted = persisted;
    },
    send(effect) {
      const group = gathering ?? underWay;
      if (effect.after === "now" || group === null) {
        send(effect);
        return;
      }
      if (group.sends.length >= heldSendsMax) group.sends.splice(0, heldSendsMax / 2);
      group.sends.push(effect);
    },
    flush,
    async idle() {
      await write;
    },
  };
}

/**
 * Drops the waiting writes to the log. The mark of a damaged disk is still removed only after the log is durable.
 *
 * @param replacement begins with an `install`
 */
function replaceLog(waiting: readonly Write[], replacement: readonly Write[]): Write[] {
  const lastOf = (wanted: Write["kind"]) => waiting.filter(({ kind }) => kind === wanted).slice(-1);
  return [...lastOf("promise"), ...replacement, ...lastOf("clear-damage")];
}
