/** Reads a snapshot of the prototype. */
import { term } from "../../node/src/consensus/state/ids.ts";
import type { Outcome } from "../../node/src/stateMachine/outcome.ts";
import { isFullyRead, reader, readNumber, readText } from "../../node/src/store/codec.ts";

/** An idempotency key was remembered for this many entries. */
export const windowEntries = 100_000;

/** A counter's state, with its idempotency keys, oldest first. */
export type LegacyState = {
  readonly count: number;
  readonly keys: readonly {
    readonly key: string;
    readonly index: number;
    /** Such as "counter 5". */
    readonly command: string;
    readonly outcome: Outcome;
  }[];
};

/**
 * Reads a snapshot of layout 1: the number of applications (1), each with its name, version (4) and state; the number
 * of entries for which keys are remembered (6); the number of keys (4), oldest first, each with the key, its entry's
 * index (6), the command's text and the outcome. The outcome is 0 (1 byte), term (6) and result, or 1 and the reason.
 *
 * @returns null when the bytes are not such a snapshot
 */
export function readLegacyState(bytes: Uint8Array): LegacyState | null {
  const input = reader(bytes);
  if (readNumber(input, 1) !== 1 || readNumber(input, 1) !== 1) return null;
  const [name, version, count] = [readText(input), readNumber(input, 4), Number(readText(input))];
  if (name !== "counter" || version !== 1 || !Number.isSafeInteger(count)) return null;
  readNumber(input, 6);
  const keys: LegacyState["keys"][number][] = [];
  for (let keysLeft = readNumber(input, 4); keysLeft > 0 && !input.failed; keysLeft -= 1) {
    const [key, index, command] = [readText(input), readNumber(input, 6), readText(input)];
    const outcome: Outcome =
      readNumber(input, 1) === 0
        ? { kind: "applied", index, term: term(readNumber(input, 6)), result: readText(input) }
        : { kind: "refused", fault: { code: "command.refused", reason: readText(input) } };
    keys.push({ key, index, command, outcome });
  }
  return isFullyRead(input) ? { count, keys } : null;
}
