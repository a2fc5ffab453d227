/**
 * The names by which people know members. A member has the name of its token, such as `node2`.
 *
 * A token without a usable name is shown by its id: `token-2`. Unlike `node2`, that form cannot be mistaken for a name
 * that an operator gave to another node.
 */
import { printable } from "../lib/printable.ts";

type TokenHolder = { readonly id: string; readonly tokenId: bigint };

export type MemberNames = {
  /** Records which wallet has which token. Former members are remembered. */
  onView(view: Readonly<Record<"members" | "pending", readonly TokenHolder[]>>): void;
  /** Records the name that a token was minted with. It is untrusted text, and may be empty. */
  add(tokenId: bigint, minted: string): void;
  has(tokenId: bigint): boolean;
  forToken(tokenId: bigint): string;
  /**
   * Returns the name of the wallet's member, or the wallet's address if the contract has not listed it since this
   * process started.
   */
  forWallet(wallet: string): string;
  findToken(wallet: string): bigint | undefined;
};

const fallbackNamePattern = /^token-\d+$/i;

export function createMemberNames(): MemberNames {
  const names = new Map<bigint, string>();
  const tokens = new Map<string, bigint>();
  let listedTokenIds: readonly bigint[] = [];

  function forToken(tokenId: bigint): string {
    const name = names.get(tokenId) ?? "";
    // If two listed members have the same name, the one with the older token keeps it.
    const isTaken = listedTokenIds.some((other) => other < tokenId && names.get(other) === name);
    return name === "" || fallbackNamePattern.test(name) || isTaken ? `token-${tokenId}` : name;
  }

  return {
    onView({ members, pending }) {
      const records = [...members, ...pending];
      listedTokenIds = records.map(({ tokenId }) => tokenId);
      for (const { id, tokenId } of records) tokens.set(id, tokenId);
    },
    add: (tokenId, minted) => void names.set(tokenId, printable(minted.trim())),
    has: (tokenId) => names.has(tokenId),
    forToken,
    forWallet(wallet) {
      const tokenId = tokens.get(wallet);
      return tokenId === undefined ? wallet : forToken(tokenId);
    },
    findToken: (wallet) => tokens.get(wallet),
  };
}

/** "node1", "node1 and node2", "node1, node2 and node3". */
export function listNames(names: readonly string[]): string {
  if (names.length < 2) return names.join("");
  return `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}
