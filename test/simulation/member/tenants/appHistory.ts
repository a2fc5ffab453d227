/** Every event of one app's keys, taken from the committed log. It judges the responses to that app's watches. */
import { isDeepStrictEqual } from "node:util";
import type { Write } from "../../../../node/src/store/writes.ts";
import { Violation } from "../../oracle/violation.ts";
import type { Keys } from "../model/api.ts";
import type { WatchResponse } from "../oracle/watchCheck.ts";
import { watchMissesNothing, watchResumes } from "./invariants.ts";

type Event = { readonly type: "PUT" | "DELETE"; readonly key: string; readonly revision: number };
type App = { readonly owner: string; readonly prefix: string };

export class AppHistory {
  revision = 1;
  compacted = 0;
  /** The revision of the app's own last compaction. */
  #erased = 0;
  readonly #app: App;
  readonly #liveKeys = new Set<string>();
  readonly #events: Event[] = [];

  constructor(app: App) {
    this.#app = app;
  }

  commit(writes: readonly Write[]): void {
    const before = this.revision;
    for (const write of writes) {
      if (write.kind === "compact")
        this.compacted = Math.max(this.compacted, Math.min(write.revision, before));
      if (write.kind === "put" && write.key === `compaction/${this.#app.owner}`)
        this.#erased = (JSON.parse(write.value) as { revision: number }).revision;
      if (!("space" in write) || write.space !== "data") continue;
      this.revision = before + 1;
      if (write.kind === "put") this.#put(write.key);
      else this.#delete(write.from, write.to);
    }
  }

  #put(key: string): void {
    if (!key.startsWith(this.#app.prefix)) return;
    this.#liveKeys.add(key);
    this.#events.push({ type: "PUT", key, revision: this.revision });
  }

  #delete(from: string, to: string | null): void {
    for (const key of [...this.#liveKeys].sort()) {
      if (key < from || (to !== null && key >= to)) continue;
      this.#liveKeys.delete(key);
      this.#events.push({ type: "DELETE", key, revision: this.revision });
    }
  }

  /**
   * @param start the first revision that the client has not seen
   * @returns the same after this response
   */
  check(keys: Keys, start: number, response: WatchResponse): number {
    if (response.kind === "created") return start;
    const title = `the watch of ${keys.key} from revision ${start}`;
    if (response.kind === "compacted") {
      if (start <= this.#erased || this.#hasLostEvent(keys, start)) return this.revision + 1;
      throw new Violation(watchResumes, `${title} ends at a compaction to ${response.revision}`);
    }
    const events = (response.kind === "events" ? response.events : []).map(({ type, kv }) => ({
      type,
      key: kv.key,
      revision: kv.mod_revision,
    }));
    const upTo = events.at(-1)?.revision ?? response.revision;
    const expected = this.#list(keys, start, upTo);
    if (isDeepStrictEqual(events, expected)) return upTo + 1;
    const detail = `${title} gets ${JSON.stringify(events)}: expected ${JSON.stringify(expected)}`;
    throw new Violation(watchMissesNothing, detail);
  }

  /** A put at `start` is not lost until a later change replaces it. */
  #hasLostEvent(keys: Keys, start: number): boolean {
    const compacted = this.#list(keys, start, this.compacted - 1);
    return compacted.some(({ type, revision }) => type === "DELETE" || revision > start);
  }

  #list({ key: from, range_end: to = `${from}\0` }: Keys, first: number, last: number): Event[] {
    return this.#events.filter(
      ({ key, revision }) => key >= from && key < to && revision >= first && revision <= last,
    );
  }
}
