/** Moves a job's files between the cluster and this machine. They are checked by CID, whoever sends them. */
import { computeCid } from "../../../../node/src/services/cid.ts";
import type { Market } from "./market.ts";

export type Content = {
  /** @throws Error if no member has the file, or its content is something else */
  fetch(cid: string, signal: AbortSignal): Promise<Uint8Array>;
  /**
   * Uploads a file.
   * @returns the file's CID
   */
  upload(bytes: Uint8Array): Promise<string>;
};

export function createContentClient(market: Pick<Market, "raw" | "signUpload">): Content {
  return {
    async fetch(cid, signal) {
      const bytes = await market.raw("GET", `/ipfs/${cid}`, { signal });
      const actualCid = await computeCid(bytes);
      if (actualCid === cid) return bytes;
      throw new Error(`the cluster responded with ${actualCid} in place of ${cid}`);
    },
    async upload(bytes) {
      const cid = await computeCid(bytes);
      await market.raw("POST", `/api/v1/content?${market.signUpload(cid)}`, { body: bytes });
      return cid;
    },
  };
}
