/**
 * The pictures of the members' tokens, which the contract draws. The console cannot reach the chain, so it gets them
 * from the node.
 *
 * Anyone may request a picture. So only the tokens of listed members are read, and each result is cached.
 */
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { quoted } from "../../errors.ts";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { CallContract } from "../../lib/walletSignature.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { RequestError } from "../message/problem.ts";

/**
 * @returns a `data:` URI of an SVG image; null if the contract draws no pictures, or could not be read
 * @throws RequestError request.unknownPath
 */
export type GetTokenPicture = (tokenId: string) => Promise<string | null>;

type Cached = {
  readonly standing: string;
  readonly expiryMs: number;
  readonly picture: Promise<string | null>;
};

const cacheMs = 30_000;
const tokenUri = AbiFunction.from("function tokenURI(uint256 tokenId) view returns (string)");
const metadataPrefix = "data:application/json;base64,";
/** An endpoint may return anything, and a browser would fetch any other kind of URL. */
const metadataSchema = z.object({
  image: z
    .string()
    .max(32_768)
    .regex(/^data:image\/svg\+xml;base64,[\w+/=]+$/),
});

export function createTokenPictures(
  service: Pick<NodeApi, "live">,
  callContract: CallContract,
  nowMs = () => performance.now(),
): GetTokenPicture {
  const cache = new Map<string, Cached>();
  return (tokenId) => {
    const { members, contract, status } = service.live();
    const member = members?.find((listed) => listed.tokenId === tokenId);
    if (member === undefined || status.chain.contract === null) {
      const message = `no member has the token ${quoted(tokenId)}: expected a tokenId from /members`;
      throw new RequestError({ code: "request.unknownPath" }, message);
    }
    const standing = [
      member.slot,
      member.role === "pending" || status.mandate === 0,
      contract?.departing.includes(member.slot),
      contract?.revoked.includes(member.slot),
    ].join();
    for (const [id, { expiryMs }] of cache) if (expiryMs <= nowMs()) cache.delete(id);
    const cached = cache.get(tokenId);
    if (cached?.standing === standing) return cached.picture;

    const data = AbiFunction.encodeData(tokenUri, [BigInt(tokenId)]);
    const picture = callContract(status.chain.contract, data)
      .then(parsePicture)
      .catch(() => null);
    cache.set(tokenId, { standing, expiryMs: nowMs() + cacheMs, picture });
    return picture;
  };
}

/** Contracts before revision 1 return an empty URI. @throws if the result is malformed */
function parsePicture(result: string | null): string | null {
  if (result === null) return null;
  const uri = decodeResult(tokenUri, result as `0x${string}`);
  if (!uri.startsWith(metadataPrefix)) return null;
  const json = Buffer.from(uri.slice(metadataPrefix.length), "base64").toString();
  return metadataSchema.parse(JSON.parse(json)).image;
}
