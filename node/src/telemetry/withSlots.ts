/** People know a member by its slot, but the code knows it by its wallet. This adds the slots to a log's lines. */
import type { Log } from "../runtime/ports.ts";

/**
 * Each line gets this node's `slot`, once it has one. Beside each field that holds a member's wallet, such as
 * `leader`, it gets that member's slot: `leaderSlot`.
 *
 * @param isDebug false: debug lines are dropped before any work is done for them
 * @param slotOf undefined for a text that is no member's wallet
 */
export function withSlots(
  log: Log,
  ownWallet: () => string | undefined,
  slotOf: (wallet: string) => number | undefined,
  isDebug = true,
): Log {
  function named(fields: object): object {
    const slots = Object.entries(fields).flatMap(([name, value]) => {
      const slot = typeof value === "string" ? slotOf(value) : undefined;
      return slot === undefined ? [] : [[`${name}Slot`, slot] as const];
    });
    return { slot: slotOf(ownWallet() ?? ""), ...fields, ...Object.fromEntries(slots) };
  }

  return {
    debug: isDebug ? (fields, sentence) => log.debug(named(fields), sentence) : () => undefined,
    info: (fields, sentence) => log.info(named(fields), sentence),
    warn: (fields, sentence) => log.warn(named(fields), sentence),
    error: (fields, sentence) => log.error(named(fields), sentence),
    child: (fields) => withSlots(log.child(fields), ownWallet, slotOf, isDebug),
  };
}
