/** What the two ways to copy a cluster have in common: byBackup.ts, and byKeys.ts where no backup can be used. */
import type { Cluster } from "./cluster.ts";
import type { Content, LateKeys } from "./content.ts";
import type { Losses } from "./keys.ts";
import type { Copy } from "./record.ts";

/** The two clusters, with their content at the start of this run. */
export type Move = {
  readonly old: Cluster;
  readonly next: Cluster;
  readonly sharesChain: boolean;
  readonly source: Content;
  readonly target: Content;
};

export type CopyPlan = {
  readonly copy: Copy;
  /** The new cluster's keys that the copy deletes or replaces. */
  readonly losses: Losses;
};

export type CopyResult = CopyPlan & {
  /** The old cluster's content as it was copied. */
  readonly copied: Content;
  readonly lateKeys: LateKeys;
};

export type Method = CopyPlan & {
  /** Can be interrupted at any point. A later run completes the copy. */
  run(): Promise<CopyResult>;
};

export const noLosses: Losses = { deleted: [], replaced: [] };
