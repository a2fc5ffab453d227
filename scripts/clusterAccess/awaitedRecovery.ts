/** Finds out whether a cluster waits for the backup of a declared recovery. */
import { z } from "zod";
import { readJson } from "../lib/readJson.ts";
import { get, memberUrl } from "./request.ts";

const timeoutMs = 5_000;
const statusSchema = z.object({
  recovery: z.object({
    number: z.number(),
    isComplete: z.boolean(),
    revision: z.number(),
    backupTimeMs: z.number().min(0).max(8.64e15),
  }),
});

export type ReportedRecovery = Readonly<z.infer<typeof statusSchema>["recovery"]>;

/**
 * The responses are not verified. The members themselves refuse a restore that was not declared.
 * @returns null if no member knows of a recovery
 */
export async function fetchNewestRecovery(
  urls: readonly string[],
): Promise<ReportedRecovery | null> {
  const reports = (await Promise.all(urls.map(fetchReport))).filter((report) => report !== null);
  const [newest] = reports.toSorted(
    (a, b) => b.number - a.number || Number(b.isComplete) - Number(a.isComplete),
  );
  return newest ?? null;
}

/** @returns null also if a member has completed the newest recovery */
export async function fetchAwaitedRecovery(
  urls: readonly string[],
): Promise<ReportedRecovery | null> {
  const newest = await fetchNewestRecovery(urls);
  return newest?.isComplete === false ? newest : null;
}

async function fetchReport(url: string): Promise<ReportedRecovery | null> {
  if (!URL.canParse(url)) return null;
  const response = await get(memberUrl(url, "/status"), timeoutMs).catch(() => null);
  const status = readJson(response?.text ?? "", statusSchema);
  return status.ok ? status.value.recovery : null;
}

export function describeAwaitedRecovery({
  number,
  revision,
  backupTimeMs,
}: Omit<ReportedRecovery, "isComplete">): string {
  const time = new Date(backupTimeMs).toJSON();
  return `the owner has declared recovery ${number}, so the cluster serves nobody until new members have restored the backup of revision ${revision}, taken at ${time}`;
}

export const localRecoveryRemedy = "run `stop`, and then `start --recover FILE` with that backup";
