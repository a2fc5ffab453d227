/** People know a member by its name, but the code knows it by its wallet. This adds names and slots to log lines. */
import type { Log } from "../runtime/ports.ts";

/** The functions return undefined for what is not known yet, and for a text that is not a member's wallet. */
export type MemberDirectory = {
  ownWallet(): string | undefined;
  findName(wallet: string): string | undefined;
  findSlot(wallet: string): number | undefined;
};

/**
 * Each line gets this node's name as `node`, and its `slot`. For each field that holds a member's wallet, such as
 * `leader`, the line also gets that member's name and slot: `leaderName` and `leaderSlot`.
 *
 * @param isDebug if false, debug lines are dropped before any work is done for them
 */
export function withMemberNames(log: Log, directory: MemberDirectory, isDebug = true): Log {
  const { ownWallet, findName, findSlot } = directory;

  function addNames(fields: object): object {
    const added = Object.entries(fields).flatMap(([field, value]) => {
      if (typeof value !== "string") return [];
      const nameAndSlot = [
        [`${field}Name`, findName(value)],
        [`${field}Slot`, findSlot(value)],
      ] as const;
      return nameAndSlot.filter(([, fieldValue]) => fieldValue !== undefined);
    });
    const ownWalletAddress = ownWallet() ?? "";
    return {
      node: findName(ownWalletAddress),
      slot: findSlot(ownWalletAddress),
      ...fields,
      ...Object.fromEntries(added),
    };
  }

  return {
    debug: isDebug ? (fields, message) => log.debug(addNames(fields), message) : () => undefined,
    info: (fields, message) => log.info(addNames(fields), message),
    warn: (fields, message) => log.warn(addNames(fields), message),
    error: (fields, message) => log.error(addNames(fields), message),
    child: (fields) => withMemberNames(log.child(fields), directory, isDebug),
  };
}
