/** The cluster's list of files: who stores each one, and until when. Only members write it. */
import { type At, type Service, table, value, z } from "../../framework/service.ts";
import type { Rows, Single, WritableSingle } from "../../framework/tables.ts";
import { chunkSize, cid } from "../../services/cid.ts";
import type { FileStore } from "./files.ts";
import { jobLookupFields } from "./uploaders.ts";

/** The total size limit for all files, at each member. */
export const quotaBytes = 4 * 1_024 * 1_048_576;
export const quotaExceeded = {
  quotaBytes,
  detail:
    "the storage quota is used up: upload a smaller file, or wait until expired files are deleted",
};
/**
 * The limit for files that were uploaded with only a signature. Anyone can generate signing keys, so the rest of the
 * quota is reserved for users with write permission.
 */
export const signedUploadQuotaBytes = quotaBytes / 2;
/** The last part of that limit is kept for the results of workers that are verified, or have completed a job. */
export const provenWorkersBytes = signedUploadQuotaBytes / 4;

const file = z.object({
  bytes: z.int().min(0),
  /** How many members should store the file. If the cluster has fewer members, all of them store it. */
  copies: z.int().min(1),
  /** The members' wallets. */
  holders: z.array(z.string()),
  /** In cluster time. */
  expiresMs: z.number(),
  /** Whether the file was uploaded with only a signature, by somebody without write permission in the store. */
  isStrangers: z.boolean().default(false),
});
export type FileRow = z.output<typeof file>;

export const fields = {
  files: table(file),
  /**
   * The used part of `quotaBytes`. It is kept as a running total, because summing over all files would take the leader
   * too long.
   */
  taken: value(z.int().min(0)),
  /** The used part of `signedUploadQuotaBytes`. */
  takenByStrangers: value(z.int().min(0)),
  ...jobLookupFields,
};

/** The service's context at one member. */
export type MemberContext = At<typeof fields> & {
  readonly files: FileStore;
  readonly reports: ReturnType<typeof declareReports>;
};

/** Small files count as a full chunk, because each file needs a row in every member's memory. */
const quotaCost = (bytes: number): number => Math.max(bytes, chunkSize);

/**
 * Whether the file fits in the quota. A file that is already stored needs no additional space.
 * @param reservedBytes the part of `signedUploadQuotaBytes` that this uploader must leave free
 */
export function hasRoom(
  context: Record<"taken" | "takenByStrangers", Single<number>> & { readonly files: Rows<FileRow> },
  { cid, bytes, isStrangers }: Pick<FileRow, "bytes" | "isStrangers"> & { readonly cid: string },
  reservedBytes = 0,
): boolean {
  if (context.files.has(cid)) return true;
  const cost = quotaCost(bytes);
  if ((context.taken.get() ?? 0) + cost > quotaBytes) return false;
  return (
    !isStrangers ||
    (context.takenByStrangers.get() ?? 0) + cost <= signedUploadQuotaBytes - reservedBytes
  );
}

type UsageTotals = Record<"taken" | "takenByStrangers", WritableSingle<number>>;

function updateUsage(context: UsageTotals, { bytes, isStrangers }: FileRow, sign: 1 | -1): void {
  for (const sum of isStrangers ? [context.taken, context.takenByStrangers] : [context.taken]) {
    sum.set((sum.get() ?? 0) + sign * quotaCost(bytes));
  }
}

export function declareReports(content: Service<typeof fields>) {
  return {
    /** Reports that the member now stores the file, or no longer stores it. */
    holdingChanged: content.report(
      "held",
      z.object({ cid, isHeld: z.boolean() }),
      ({ files, input, member }) => {
        const existing = files.get(input.cid);
        if (existing === undefined) return;
        const otherHolders = existing.holders.filter((holder) => holder !== member);
        files.set(input.cid, {
          ...existing,
          holders: input.isHeld ? [...otherHolders, member] : otherHolders,
        });
      },
    ),
    /** Reports that a client has uploaded the file to the member. */
    uploaded: content.report(
      "given",
      z.object({
        cid,
        bytes: z.int(),
        copies: z.int(),
        seconds: z.number(),
        isStrangers: z.boolean().default(false),
      }),
      (context) => {
        const { files, input, member, now, refuse } = context;
        const existing = files.get(input.cid);
        if (!hasRoom(context, input)) refuse(413, "content.full", quotaExceeded);
        const file = {
          bytes: input.bytes,
          copies: Math.max(input.copies, existing?.copies ?? 0),
          holders: [...new Set([...(existing?.holders ?? []), member])],
          expiresMs: Math.max(now + input.seconds * 1_000, existing?.expiresMs ?? 0),
          isStrangers: existing?.isStrangers ?? input.isStrangers,
        };
        if (existing === undefined) updateUsage(context, file, 1);
        files.set(input.cid, file);
      },
    ),
    /** The member has deleted the file, because it has expired. */
    expired: content.report("expired", z.object({ cid }), (context) => {
      const { files, input, member, now, cluster } = context;
      const existing = files.get(input.cid);
      if (existing === undefined || existing.expiresMs > now) return;
      const holders = existing.holders.filter(
        (holder) => holder !== member && cluster.members.includes(holder),
      );
      // A member that is down still has the file. If the row were deleted now, that member would keep the file forever.
      if (holders.length > 0) return files.set(input.cid, { ...existing, holders });
      files.delete(input.cid);
      updateUsage(context, existing, -1);
    }),
  };
}
