/** Fetches the members' record of the grants that they have honoured. */
import { z } from "zod";
import type { GrantRecord } from "../../../node/src/stateMachine/private/grants.ts";
import { get, memberUrl } from "../../clusterAccess/request.ts";
import { anyKey } from "../../clusterAccess/tls.ts";
import { describeError } from "../../lib/failure.ts";
import { readJson } from "../../lib/readJson.ts";
import type { Unknown } from "../audit/facts.ts";

export type RecordSource = {
  readonly endpoint: string;
  /** The TLS key in its quote; null if TLS does not end in the enclave. Absent if the caller checks no quotes. */
  readonly pin?: string | null;
};

export type FetchedRecord = GrantRecord & { readonly mayBeAltered: boolean };

/** The largest time that a `Date` can hold. */
const timeMsMax = 8.64e15;
const sighting = z.object({ timeMs: z.number().min(0).max(timeMsMax), block: z.int().min(0) });
const recordSchema = z.object({
  isKept: z.boolean(),
  upgrade: sighting.nullable(),
  isRestored: z.boolean(),
  grants: z.array(
    sighting.extend({
      contract: z.string().regex(/^0x[0-9a-f]{40}$/),
      appId: z.string().regex(/^[0-9a-f]{40}$/),
      composeHash: z.string().regex(/^[0-9a-f]{64}$/),
    }),
  ),
});

/** The route's read is linearizable, so the first response is enough. */
export function fetchGrantRecord(
  members: readonly RecordSource[],
  timeoutMs: number,
): Promise<FetchedRecord | Unknown> {
  return Promise.any(members.map((member) => fetchFromMember(member, timeoutMs))).catch(
    ({ errors }: AggregateError) => ({
      unknown: errors.length === 0 ? "there are no members" : describeError(errors[0]),
    }),
  );
}

async function fetchFromMember(
  { endpoint, pin }: RecordSource,
  timeoutMs: number,
): Promise<FetchedRecord> {
  const url = memberUrl(endpoint, "/@cluster/private/grants");
  const { status, text } = await get(url, timeoutMs, { pin: pin ?? anyKey });
  if (status !== 200) throw new Error(`${url.host} responds with status ${status}`);
  const parsed = readJson(text, recordSchema);
  if (!parsed.ok) throw new Error(`${url.host} sends an invalid response`);
  return { ...parsed.value, mayBeAltered: pin === null };
}
