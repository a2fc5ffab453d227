/**
 * Collects the store's changes as its watches report them. Each revision must arrive exactly once, in order and
 * complete, and must be the same at every member.
 */

import type { Event as WatchEvent } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decodeValue } from "../largeValues.ts";

/** `value` is null where the key was deleted. */
export type Change = { readonly key: string; readonly value: string | null };
export type Event = Change & { readonly revision: number };

/** Converts an event of etcd's API. */
export function toEvent({ type, kv }: WatchEvent): Event {
  const { key = "", value = "", mod_revision: revision = 0 } = kv ?? {};
  return { revision, key, value: type === "PUT" ? decodeValue(value) : null };
}

export type SeenChanges = {
  readonly changes: readonly Change[];
  /** When a watch first received this revision, in nanoseconds since the run began. */
  readonly at: number;
};

export type WatchCursor = {
  /** The last revision that the watch has seen. The watch resumes from the next revision, at any member. */
  lastRevision(): number;
  /** Adds the events of one watch response. */
  addEvents(events: readonly Event[], receivedNs: number): void;
};

export type Changes = {
  follow(name: string, startRevision: number): WatchCursor;
  /** The reported changes, keyed by revision in ascending order. */
  readonly observed: ReadonlyMap<number, SeenChanges>;
  /** Descriptions of the violations found so far. */
  readonly violations: readonly string[];
};

/**
 * @param isPartial whether the watches may read only some keys. They then skip revisions, but all must skip the same ones.
 */
export function createChanges({
  isPartial = false,
}: {
  readonly isPartial?: boolean;
} = {}): Changes {
  /** For each revision that a watch has received, the one that it received next. */
  const successors = new Map<number, number>();
  const reported = new Map<number, SeenChanges>();
  const violations: string[] = [];

  function record(name: string, revision: number, newReport: SeenChanges): void {
    const firstReport = reported.get(revision);
    if (firstReport === undefined) reported.set(revision, newReport);
    else if (formatChanges(firstReport) !== formatChanges(newReport)) {
      violations.push(
        `${name} received ${formatChanges(newReport)} for revision ${revision}, but another watch received ${formatChanges(firstReport)}`,
      );
    }
  }

  return {
    observed: reported,
    violations,
    follow(name, startRevision) {
      let lastRevision = startRevision;
      return {
        lastRevision: () => lastRevision,
        addEvents(events, receivedNs) {
          for (const { revision, changes } of groupByRevision(events)) {
            const expected = isPartial
              ? (successors.get(lastRevision) ?? revision)
              : lastRevision + 1;
            if (isPartial) successors.set(lastRevision, expected);
            if (revision !== expected || revision <= lastRevision)
              violations.push(
                `${name} received revision ${revision} after ${lastRevision}${isPartial ? `, and another watch ${expected}` : ""}`,
              );
            lastRevision = revision;
            record(name, revision, { changes, at: receivedNs });
          }
        },
      };
    },
  };
}

function groupByRevision(events: readonly Event[]) {
  const revisions: { readonly revision: number; readonly changes: Change[] }[] = [];
  for (const { revision, key, value } of events) {
    const last = revisions.at(-1);
    if (last?.revision === revision) last.changes.push({ key, value });
    else revisions.push({ revision, changes: [{ key, value }] });
  }
  return revisions;
}

const formatChanges = ({ changes }: SeenChanges): string => JSON.stringify(changes);
