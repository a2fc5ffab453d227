/** The rules for commands that are declared `anchored` (docs/build/anchored-calls.md). */
import { quoted } from "../errors.ts";
import type { AnyService } from "./anyService.ts";
import { hasPrivateFields } from "./privateTables.ts";

/** The contract counts its recoveries in one byte. */
export const recoveriesMax = 255;

/**
 * Any effect of a service may depend on what an anchored command has written, so all of them wait for an anchor.
 * @returns how many recoveries the service's effects and proofs accept; null if it has no anchored command
 */
export function findAcceptedRecoveries({ calls }: Pick<AnyService, "calls">): number | null {
  const accepted = calls.flatMap(({ options }) => options.anchored ?? []);
  return accepted.length === 0 ? null : Math.min(...accepted);
}

/** @throws Error if a declaration promises a protection that it would not get */
export function requireValidAnchoring(
  service: Pick<AnyService, "name" | "calls" | "effects" | "fields">,
): void {
  const { name, calls, effects } = service;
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
    if (effect !== undefined && !hasPrivateFields(service))
      throw new Error(
        `${name} has the anchored command ${route} and the effect ${effect}: expected a table with private: true too, because root could otherwise take a signed transaction from a backup before its anchor`,
      );
  }
}
