/** Fetches what the members' quotes do not contain: the measured file, and whether the store's permissions are on. */
import { z } from "zod";
import { get, post } from "../../clusterAccess/request.ts";
import { describeError } from "../../lib/failure.ts";
import { readJson } from "../../lib/readJson.ts";
import { computeComposeHash } from "../../release/composeHash.ts";
import type { MeasuredMember, Unknown } from "./facts.ts";

type Member = Pick<MeasuredMember, "name" | "endpoint" | "composeHash">;

/**
 * A file counts only if it has the hash in the member's quote, so no member is trusted, and one is enough.
 *
 * @param members all have the same compose hash
 */
export async function fetchMeasuredFile(
  members: readonly Member[],
  timeoutMs: number,
): Promise<string | Unknown> {
  const results = await Promise.all(members.map((member) => fetchFromMember(member, timeoutMs)));
  const reasons = results.flatMap((result) => (typeof result === "string" ? [] : result.unknown));
  const file = results.find((result) => typeof result === "string");
  return file ?? { unknown: [...new Set(reasons)].join("; ") };
}

async function fetchFromMember(
  { name, endpoint, composeHash }: Member,
  timeoutMs: number,
): Promise<string | Unknown> {
  try {
    const { status, text } = await get(new URL("/@cluster/app-compose", endpoint), timeoutMs);
    if (status === 403) return { unknown: "the file is private, because public_tcbinfo is false" };
    if (status !== 200) return { unknown: `${name} responds with status ${status}` };
    if (`0x${computeComposeHash(Buffer.from(text))}` === composeHash) return text;
    return { unknown: `${name} serves another file than the one in its quote` };
  } catch (error) {
    return { unknown: `${name}: ${describeError(error)}` };
  }
}

/** etcd's JSON leaves out a field that is false. */
const authStatusSchema = z.object({ header: z.object({}), enabled: z.boolean().default(false) });

/** @returns false if any member reports that they are off; null if no member reports it */
export async function fetchPermissionsState(
  members: readonly Member[],
  timeoutMs: number,
): Promise<boolean | null> {
  const fetchState = async ({ endpoint }: Member) => {
    const { status, text } = await post(new URL("/v3/auth/status", endpoint), {}, timeoutMs);
    const parsed = readJson(text, authStatusSchema);
    return status === 200 && parsed.ok ? [parsed.value.enabled] : [];
  };
  const results = await Promise.all(members.map((member) => fetchState(member).catch(() => [])));
  const states = results.flat();
  return states.length === 0 ? null : !states.includes(false);
}
