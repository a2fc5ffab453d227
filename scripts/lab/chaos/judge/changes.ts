/**
 * One store's changes as its watches report them. Each revision must come once, in order, complete,
 * and the same at every member.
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
  /** When the first watch saw it. */
  readonly at: number;
};

export type WatchCursor = {
  /** The last revision that the watch has seen. It goes on at the next one, at any member. */
  lastRevision(): number;
  /** Adds the events of one watch response. */
  addEvents(events: readonly Event[], at: number): void;
};

export type Changes = {
  follow(name: string, after: number): WatchCursor;
  /** By revision, ascending. */
  readonly observed: ReadonlyMap<number, SeenChanges>;
  readonly wrong: readonly string[];
};

export function createChanges(): Changes {
  const reported = new Map<number, SeenChanges>();
  const violations: string[] = [];

  function record(name: string, revision: number, next: SeenChanges): void {
    const known = reported.get(revision);
    if (known === undefined) reported.set(revision, next);
    else if (formatChanges(known) !== formatChanges(next)) {
      violations.push(
        `${name} was told ${formatChanges(next)} of ${revision}, another ${formatChanges(known)}`,
      );
    }
  }

  return {
    observed: reported,
    wrong: violations,
    follow(name, after) {
      let seen = after;
      return {
        lastRevision: () => seen,
        addEvents(events, at) {
          for (const { revision, changes } of groupByRevision(events)) {
            if (revision !== seen + 1)
              violations.push(`${name} was told ${revision} after ${seen}`);
            seen = revision;
            record(name, revision, { changes, at });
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
