/**
 * Decides which files may be deleted. A file is needed while
 *
 * - the store in memory may refer to it;
 * - the snapshot on the disk names it, or a later one that is not durable yet;
 * - a task of this member that began while the store still used it has not finished;
 * - a client is reading values from it, within the limits of clientHolds.ts;
 * - it is being written, fetched or sent.
 */
import { ClientHolds } from "./clientHolds.ts";

export type Retention = {
  /** The value files that the store may refer to. */
  inUse(): ReadonlySet<string>;
  markInUse(name: string): void;
  retire(name: string): void;
  /**
   * Keeps all files that are in use now or later. It has no limit, so its end must not depend on a client.
   * @returns a function that releases them
   */
  hold(): () => void;
  readonly clients: Pick<ClientHolds, "open" | "shrinkTo">;
  /**
   * Keeps these files.
   * @returns a function that releases them
   */
  keep(names: readonly string[]): () => void;
  /** Keeps the files of a snapshot until a later snapshot is durable. */
  keepForSnapshot(state: Uint8Array, names: readonly string[]): void;
  markDurable(state: Uint8Array, names: readonly string[]): void;
  /** @returns the names that are not needed */
  selectUnneeded(names: readonly string[]): string[];
};

type SnapshotFiles = { readonly state: Uint8Array; readonly names: readonly string[] };

/** @param onRelease called when files may have become unneeded */
export function createRetention(
  durableAtStart: readonly string[],
  onRelease: () => void,
): Retention {
  const inUse = new Set<string>();
  const kept = new Set<string[]>();
  /** For each hold, the files that were retired during it. */
  const holds = new Set<string[]>();
  let durable = durableAtStart;
  /** Snapshots that are not durable yet, oldest first. */
  const pending: SnapshotFiles[] = [];
  const clients = new ClientHolds({ inUse, holdAll: hold, onRelease });

  /** A version that is compacted meanwhile may be pointed back at a file that only a client has kept. */
  function hold(): () => void {
    return addTo(
      holds,
      clients.listFiles().filter((name) => !inUse.has(name)),
    );
  }

  function addTo(lists: Set<string[]>, names: string[]): () => void {
    lists.add(names);
    return () => {
      if (lists.delete(names) && names.length > 0) onRelease();
    };
  }

  return {
    inUse: () => inUse,
    markInUse(name) {
      inUse.add(name);
    },
    retire(name) {
      inUse.delete(name);
      for (const retired of holds) retired.push(name);
      clients.noteRetired(name);
    },
    hold,
    clients,
    keep: (names) => addTo(kept, [...names]),
    keepForSnapshot(state, names) {
      pending.push({ state, names });
    },
    markDurable(state, names) {
      durable = names;
      pending.splice(0, pending.findIndex((snapshot) => snapshot.state === state) + 1);
      onRelease();
    },
    selectUnneeded(names) {
      const lists = [durable, ...kept, ...holds, ...pending.map((snapshot) => snapshot.names)];
      const needed = new Set([...inUse, ...clients.listFiles(), ...lists.flat()]);
      return names.filter((name) => !needed.has(name));
    },
  };
}
