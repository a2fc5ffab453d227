/** The names by which commands call members: those of their tokens, as in the nodes' own logs. */
import { createTokenNameFinder } from "../../node/src/chain/contract/tokenNames.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { createMemberNames } from "../../node/src/runtime/contract/memberNames.ts";
import type { ChainView } from "../../node/src/runtime/ports.ts";

/** Names by wallet, in lower case. */
export type NamesByWallet = ReadonlyMap<string, string>;

/** Names are only for display, so a command does not wait long for them. */
const searchMsMax = 5_000;
const searchLimits = { pauseMs: 0, scanRequestsMax: 10 };

/** Reads the names from the events of the tokens' mints. A token whose name is not found is called `token-ID`. */
export async function readMemberNames(
  rpc: Endpoint,
  contract: string,
  cluster: Pick<ChainView, "members" | "pending" | "block">,
): Promise<NamesByWallet> {
  const names = createMemberNames();
  names.onView(cluster);
  const records = [...cluster.members, ...cluster.pending];
  const find = createTokenNameFinder(rpc, contract, searchLimits);
  await find({
    tokenIds: records.map(({ tokenId }) => tokenId),
    newestBlock: cluster.block.number,
    onName: names.add,
    signal: AbortSignal.timeout(searchMsMax),
  }).catch(() => undefined);
  return new Map(records.map(({ id }) => [id, names.forWallet(id)]));
}
