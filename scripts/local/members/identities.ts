/** Each member's token, wallet and slot, as the running nodes list them. */
import { z } from "zod";
import { get } from "../../clusterAccess/request.ts";
import { readJson } from "../../lib/readJson.ts";

const timeoutMs = 5_000;

const identitySchema = z.object({
  endpoint: z.string(),
  tokenId: z.string(),
  wallet: z.string(),
  slot: z.number(),
});

export type Identity = Readonly<z.infer<typeof identitySchema>>;

/**
 * Takes the list of the first node that responds. It includes members that are down.
 *
 * @returns the identities by the members' URLs; empty if no node responds
 */
export async function fetchIdentities(
  urls: readonly string[],
): Promise<ReadonlyMap<string, Identity>> {
  for (const url of urls) {
    const response = await get(`${url}/members`, timeoutMs).catch(() => null);
    const members = readJson(response?.text ?? "", z.array(identitySchema));
    if (members.ok) return new Map(members.value.map((member) => [member.endpoint, member]));
  }
  return new Map();
}
