/** The cluster's list of files: who stores each one, and until when. Only members write it. */
import { type At, type Service, table, value, z } from "../../framework/service.ts";
import type { Rows, Single, WritableSingle } from "../../framework/tables.ts";
import { chunkSize, cid } from "./cid.ts";
import type { FileStore } from "./files.ts";
import { jobLookupFields } from "./uploaders.ts";

/** For all files together, at each member. */
export const quotaBytes = 4 * 1_024 * 1_048_576;
export const quotaExceeded = {
  quotaBytes,
  detail:
    "the storage quota is used up: upload a smaller file, or wait until expired files are deleted",
};
/** For files that were uploaded with a signature alone. Keys cost nothing, so others need their own share. */
export const signedUploadQuotaBytes = quotaBytes / 2;

const file = z.object({
  bytes: z.int().min(0),
  /** How many members store it; all of them if there are fewer. */
  copies: z.int().min(1),
  /** The members' wallets. */
  holders: z.array(z.string()),
  /** In cluster time. */
  expiresMs: z.number(),
  /** Whether it came from somebody without the permission. */
  isStrangers: z.boolean().default(false),
});
export type FileRow = z.output<typeof file>;

/** Guarded, because members write and delete files by it. */
export const fields = {
  files: table(file, { guarded: true }),
  /** The used part of `quotaBytes`. Summing over all files would take a leader too long. */
  taken: value(z.int().min(0), { guarded: true }),
  /** The used part of `signedUploadQuotaBytes`. */
  takenByStrangers: value(z.int().min(0), { guarded: true }),
  ...jobLookupFields,
};

/** The service's context at one member. */
export type MemberContext = At<typeof fields> & {
  readonly files: FileStore;
  readonly reports: ReturnType<typeof declareReports>;
};

/** Small files cost something too: a row in every member's memory. */
const quotaCost = (bytes: number): number => Math.max(bytes, chunkSize);

/** Files that are already stored take no more room. */
export function hasRoom(
  c: Record<"taken" | "takenByStrangers", Single<number>> & { readonly files: Rows<FileRow> },
  { cid, bytes, isStrangers }: Pick<FileRow, "bytes" | "isStrangers"> & { readonly cid: string },
): boolean {
  if (c.files.has(cid)) return true;
  const cost = quotaCost(bytes);
  if ((c.taken.get() ?? 0) + cost > quotaBytes) return false;
  return !isStrangers || (c.takenByStrangers.get() ?? 0) + cost <= signedUploadQuotaBytes;
}

type UsageTotals = Record<"taken" | "takenByStrangers", WritableSingle<number>>;

function updateUsage(c: UsageTotals, { bytes, isStrangers }: FileRow, sign: 1 | -1): void {
  for (const sum of isStrangers ? [c.taken, c.takenByStrangers] : [c.taken]) {
    sum.set((sum.get() ?? 0) + sign * quotaCost(bytes));
  }
}

export function declareReports(content: Service<typeof fields>) {
  return {
    /** The member stores the file now, or no longer. */
    held: content.report(
      "held",
      z.object({ cid, isHeld: z.boolean() }),
      ({ files, input, member }) => {
        const known = files.get(input.cid);
        if (known === undefined) return;
        const others = known.holders.filter((each) => each !== member);
        files.set(input.cid, { ...known, holders: input.isHeld ? [...others, member] : others });
      },
    ),
    /** A client has given the file to the member. */
    given: content.report(
      "given",
      z.object({
        cid,
        bytes: z.int(),
        copies: z.int(),
        seconds: z.number(),
        isStrangers: z.boolean().default(false),
      }),
      (c) => {
        const { files, input, member, now, refuse } = c;
        const known = files.get(input.cid);
        if (!hasRoom(c, input)) refuse(413, "content.full", quotaExceeded);
        const file = {
          bytes: input.bytes,
          copies: Math.max(input.copies, known?.copies ?? 0),
          holders: [...new Set([...(known?.holders ?? []), member])],
          expiresMs: Math.max(now + input.seconds * 1_000, known?.expiresMs ?? 0),
          isStrangers: known?.isStrangers ?? input.isStrangers,
        };
        if (known === undefined) updateUsage(c, file, 1);
        files.set(input.cid, file);
      },
    ),
    /** The member has deleted the file, because it has expired. */
    expired: content.report("expired", z.object({ cid }), (c) => {
      const { files, input, member, now, cluster } = c;
      const known = files.get(input.cid);
      if (known === undefined || known.expiresMs > now) return;
      const holders = known.holders.filter(
        (each) => each !== member && cluster.members.includes(each),
      );
      // An absent member still has the file. It would store it for ever if the row were deleted.
      if (holders.length > 0) return files.set(input.cid, { ...known, holders });
      files.delete(input.cid);
      updateUsage(c, known, -1);
    }),
  };
}
