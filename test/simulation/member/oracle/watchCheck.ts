/** Checks what one watch receives against the model, also when it resumes at another member. */
import { isDeepStrictEqual } from "node:util";
import { letterAt } from "../../names.ts";
import { Violation } from "../../oracle/violation.ts";
import type { Keys, WatchEvent } from "../model/api.ts";
import { describeDifference } from "./difference.ts";
import type { Oracle } from "./oracle.ts";

export type WatchResponse =
  | { readonly kind: "created" | "progress"; readonly revision: number }
  | { readonly kind: "events"; readonly revision: number; readonly events: readonly WatchEvent[] }
  | { readonly kind: "compacted"; readonly revision: number };

export class WatchCheck {
  readonly keys: Keys;
  /** The client has all events up to this revision. Null if the next watch begins at its member's revision. */
  seen: number | null = null;
  readonly #oracle: Oracle;

  constructor(oracle: Oracle, keys: Keys) {
    this.#oracle = oracle;
    this.keys = keys;
  }

  /** @returns a function that checks the responses of a watch that is opened at this member now */
  open(site: number): (response: WatchResponse) => void {
    const oracle = this.#oracle;
    const { model } = oracle;
    const revisionMin = oracle.answeredFrom(site);
    const wrong = (invariant: string, detail: string) =>
      new Violation(invariant, `the watch of ${this.keys.key} at ${letterAt(site)}: ${detail}`);
    const incomplete = (detail: string) => wrong("a watch gets each event once, in order", detail);

    return (response) => {
      const { revision } = response;
      const seen = this.seen ?? revision;
      if (response.kind === "compacted") {
        if (seen + 1 >= revision || revision > model.compacted) {
          throw incomplete(`it ends after revision ${seen}, for a compaction to ${revision}`);
        }
        this.seen = null;
        return;
      }
      if (revision > model.revision) throw incomplete(`revision ${revision} is not committed`);
      if (revision < revisionMin) {
        throw wrong("no read goes back in time", `revision ${revision} after ${revisionMin}`);
      }
      oracle.noteAnswer(site, revision);
      this.seen = seen;
      if (response.kind === "created") return;
      const events = response.kind === "events" ? response.events : [];
      const upTo = events.at(-1)?.kv.mod_revision ?? revision;
      if (upTo < seen) {
        throw wrong("a watch's progress never goes back", `revision ${upTo} after ${seen}`);
      }
      const expected = model.events(this.keys, seen, upTo).map((event, at) => {
        // etcd leaves out a previous value that is compacted.
        const isGone = events[at]?.prev_kv === null && event.kv.mod_revision <= model.compacted;
        return isGone ? { ...event, prev_kv: null } : event;
      });
      if (!isDeepStrictEqual(expected, events)) {
        throw incomplete(describeDifference(expected, events, `events after ${seen}`));
      }
      this.seen = upTo;
    };
  }

  /** Whether the client has every event that is committed. */
  isComplete(): boolean {
    const { model } = this.#oracle;
    return this.seen !== null && model.events(this.keys, this.seen, model.revision).length === 0;
  }
}
