/**
 * The holders of the members' tokens, for the console. A token in use cannot change hands, so its holder is read once for
 * each boot of its member, and only if somebody asks.
 */
import * as AbiFunction from "ox/AbiFunction";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { CallContract } from "../../lib/walletSignature.ts";
import { type Holders, summarizeHolders } from "../../runtime/contract/holders.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";

/** @returns null if the contract could not be read */
export type GetHolders = () => Promise<Holders | null>;

type Cached = { expiryMs: number; readonly holder: Promise<string> };

/** Anyone may ask, so a read that has failed is not repeated at once. */
const retryMs = 30_000;
const ownerOf = AbiFunction.from("function ownerOf(uint256 tokenId) view returns (address)");

export function createTokenHolders(
  service: Pick<NodeApi, "live">,
  callContract: CallContract,
  nowMs = () => performance.now(),
): GetHolders {
  let cache = new Map<string, Cached>();

  function read(contract: string, tokenId: string): Cached {
    const holder = callContract(contract, AbiFunction.encodeData(ownerOf, [BigInt(tokenId)])).then(
      (result) => decodeResult(ownerOf, result as `0x${string}`).toLowerCase(),
    );
    const cached = { expiryMs: Number.POSITIVE_INFINITY, holder };
    holder.catch(() => {
      cached.expiryMs = nowMs() + retryMs;
    });
    return cached;
  }

  return async () => {
    const { members, status } = service.live();
    const { contract } = status.chain;
    if (members === null || contract === null) return null;
    const previous = new Map([...cache].filter(([, { expiryMs }]) => expiryMs > nowMs()));
    cache = new Map();
    const tokens = members
      .filter(({ role }) => role !== "pending")
      .map(async ({ name, tokenId, bootKey }) => {
        const key = `${tokenId} ${bootKey}`;
        const cached = previous.get(key) ?? read(contract, tokenId);
        cache.set(key, cached);
        return { name, tokenId, holder: await cached.holder };
      });
    return await Promise.all(tokens).then(summarizeHolders, () => null);
  };
}
