/** The rules for commands that are declared `anchored` (docs/reference/anchored-calls.md). */
import { quoted } from "../errors.ts";
import type { AnyService } from "./anyService.ts";

/** The contract counts its recoveries in one byte. */
export const recoveriesMax = 255;

/** A request with a key is not bound to a leader's term, and each repetition would buy another anchor. */
export const keyRefusal = {
  code: "idempotency.unsupported",
  detail: "the command is anchored, so it cannot be repeated: send it without Idempotency-Key",
} as const;

/** @throws Error if a declaration promises a protection that it would not get */
export function requireValidAnchoring({
  name,
  calls,
  effects,
}: Pick<AnyService, "name" | "calls" | "effects">): void {
  for (const { kind, route, options } of calls) {
    // Other unknown options are ignored, but this typo would silently lose the protection.
    const typo = Object.keys(options).find((key) => /anchor/i.test(key) && key !== "anchored");
    if (typo !== undefined)
      throw new Error(`${name}: ${route}: expected the option anchored, got ${quoted(typo)}`);
    const { anchored } = options;
    if (anchored === undefined) continue;
    if (kind !== "command")
      throw new Error(`${name}: ${route} cannot be anchored: expected a command, got a ${kind}`);
    if (!Number.isInteger(anchored) || anchored < 0 || anchored > recoveriesMax)
      throw new Error(
        `${name}: ${route}: expected anchored to be the number of recoveries to accept, from 0 to ${recoveriesMax} and usually 0, got ${quoted(anchored)}`,
      );
    const [effect] = effects.keys();
    if (effect !== undefined)
      throw new Error(
        `${name} has the anchored command ${route} and the effect ${effect}: expected only one of the two, because effects do not wait for an anchor, and a rollback can repeat them`,
      );
  }
}
