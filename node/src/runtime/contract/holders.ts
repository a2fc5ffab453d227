/** Says who holds the members' tokens. `verify`, `doctor` and the console share the wording. */
import { quorumSize } from "../../consensus/state/quorum.ts";

export type HeldToken = {
  readonly name: string;
  readonly tokenId: string;
  /** Lower-case 0x-hex. */
  readonly holder: string;
};

/** One party may have several addresses, so this is a fact and no verdict. */
export type Holders = {
  /** One for each member. Nodes that wait for admission are left out. */
  readonly tokens: readonly HeldToken[];
  /** The address that holds a quorum; null if none does. */
  readonly quorumHolder: string | null;
  readonly summary: string;
};

export function summarizeHolders(tokens: readonly HeldToken[]): Holders {
  const members = `the ${tokens.length} ${tokens.length === 1 ? "member" : "members"}`;
  for (const [holder, { length }] of Map.groupBy(tokens, (token) => token.holder)) {
    const summary = `${holder} holds ${length} of ${members}, which is a quorum.`;
    if (length >= quorumSize(tokens.length)) return { tokens, quorumHolder: holder, summary };
  }
  return { tokens, quorumHolder: null, summary: `No address holds a quorum of ${members}.` };
}
