/**
 * Knows which values a machine must have: those that were once durable and intact on its disk, and that no fault has
 * damaged there since. Whatever else happens to such a value is the member's own doing.
 *
 * Damage to any copy on a disk excuses that machine, because a member cannot know that the copy which it has just
 * written is already damaged when it deletes the previous one.
 */
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { toggleValueMask } from "../../../../node/src/storage/storeFiles/valueMask.ts";
import { decodeOpenWrites, isSealed, readSealedValues } from "../../../../node/src/store/writes.ts";
import type { File } from "../system/disk.ts";

export const noValueIsLost = "a value of which a member has an intact copy is never lost";

type Event =
  | { readonly state: Uint8Array; readonly intact: ReadonlySet<string> }
  | { readonly before: Buffer; readonly after: Buffer };

export class Copies {
  /** salt ‖ value by hash, for the whole cluster. */
  readonly #contents: Map<string, string>;
  readonly #logged = new Set<string>();
  readonly #deleted: { readonly file: File; readonly before: Buffer }[] = [];
  /** Snapshots and damage, oldest first. */
  #events: Event[] = [];
  readonly #durable = new WeakSet<Uint8Array>();

  constructor(contents: Map<string, string>) {
    this.#contents = contents;
  }

  noteDurableEntries(entries: readonly Entry[]): void {
    for (const { body } of entries) {
      if (body.kind !== "command") continue;
      const values = readSealedValues(body.payload);
      const puts = (decodeOpenWrites(body.payload) ?? []).filter(isSealed);
      for (const [position, { valueHash }] of puts.entries()) {
        const sealed = values[position];
        if (sealed == null) continue;
        this.#contents.set(valueHash, sealed.salt + sealed.value);
        this.#logged.add(valueHash);
      }
    }
  }

  /** @param intact the hashes of the snapshot's values that are on the disk now. They count once it is durable */
  noteSnapshot(state: Uint8Array, intact: ReadonlySet<string>): void {
    this.#events.push({ state, intact });
  }

  noteDurableSnapshot(state: Uint8Array): void {
    this.#durable.add(state);
  }

  noteDamage(before: Buffer, after: Buffer): void {
    this.#events.push({ before, after });
  }

  /** Whatever a running member still appends to the file is destroyed too. */
  noteDeletion(file: File): void {
    const before = Buffer.from(file.bytes);
    this.noteDamage(before, Buffer.alloc(0));
    this.#deleted.push({ file, before });
  }

  /** Without its log or its index, a member cannot find its values. */
  forgetAll(): void {
    this.#logged.clear();
    this.#events = this.#events.filter((event) => "before" in event);
  }

  mustHave(valueHash: string): boolean {
    const content = this.#contents.get(valueHash);
    if (content === undefined) return false;
    const unmasked = Buffer.from(content, "latin1");
    const forms = [unmasked, toggleValueMask(unmasked)];
    if (
      this.#deleted.some(
        ({ file, before }) => countCopies(file.bytes, forms) > countCopies(before, forms),
      )
    )
      return false;
    for (const event of this.#events.toReversed()) {
      if ("before" in event) {
        if (countCopies(event.after, forms) < countCopies(event.before, forms)) return false;
      } else if (event.intact.has(valueHash) && this.#durable.has(event.state)) return true;
    }
    return this.#logged.has(valueHash);
  }
}

function countCopies(file: Buffer, forms: readonly Buffer[]): number {
  let count = 0;
  for (const value of forms)
    for (let at = file.indexOf(value); at >= 0; at = file.indexOf(value, at + 1)) count += 1;
  return count;
}
