/**
 * Caches the names of membership tokens in a file. A name never changes, and some RPC endpoints can find it only while
 * the token is new. If the file cannot be read or written, the names are read from the chain.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { writeDurably } from "../lib/durableFile.ts";
import type { FindTokenNames } from "../runtime/contract/nameLookup.ts";
import type { Log } from "../runtime/ports.ts";

export type TokenNameFileOptions = {
  readonly directory: string;
  readonly chainId: number;
  readonly contract: string;
  readonly log: Log;
};

const fileSchema = z.object({
  chainId: z.number(),
  contract: z.string(),
  names: z.record(z.string().regex(/^\d{1,20}$/), z.string().max(64)),
});

/** @returns a function that calls `find` only for names that the file lacks, and adds them to it */
export function withTokenNameFile(
  find: FindTokenNames,
  { directory, chainId, contract, log }: TokenNameFileOptions,
): FindTokenNames {
  const path = join(directory, "token-names.json");
  const loaded = load().catch(() => new Map<string, string>());
  let saved = Promise.resolve();

  async function load(): Promise<Map<string, string>> {
    const file = fileSchema.parse(JSON.parse(await readFile(path, "utf8")));
    const isSameCluster = file.chainId === chainId && file.contract === contract;
    return new Map(isSameCluster ? Object.entries(file.names) : []);
  }

  async function save(names: ReadonlyMap<string, string>): Promise<void> {
    try {
      const text = JSON.stringify({ chainId, contract, names: Object.fromEntries(names) });
      await writeDurably(path, text);
    } catch (error) {
      log.debug({ path, reason: String(error) }, "could not save the token names");
    }
  }

  return async (search) => {
    const names = await loaded;
    for (const [tokenId, name] of names) search.onName(BigInt(tokenId), name);
    const tokenIds = search.tokenIds.filter((tokenId) => !names.has(tokenId.toString()));
    if (tokenIds.length === 0) return;
    const cachedCount = names.size;
    function onName(tokenId: bigint, name: string): void {
      names.set(tokenId.toString(), name);
      search.onName(tokenId, name);
    }
    try {
      await find({ ...search, tokenIds, onName });
    } finally {
      if (names.size > cachedCount) saved = saved.then(() => save(names));
      await saved;
    }
  };
}
