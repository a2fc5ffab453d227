/** The configuration of scheduled backups. */
import { isIP } from "node:net";
import type { z } from "zod";
import type { Schema } from "./schema.ts";
import type { Environment } from "./values.ts";

export type BackupScheduleConfig = {
  /** A cron expression or words, in UTC. */
  readonly schedule: string;
  /** null keeps all backups. */
  readonly keep: number | null;
  readonly endpoint: string;
  readonly bucket: string;
  /** Empty, or ends in a slash. */
  readonly prefix: string;
  readonly region: string;
  readonly style: "path" | "virtual";
  /** A member without credentials starts anyway, and leaves the backups to the others. */
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string } | null;
};

export function toBackupSchedule(variables: z.output<Schema>): BackupScheduleConfig | null {
  const { BACKUP_S3_URL: location, BACKUP_S3_ENDPOINT: endpoint } = variables;
  if (location === undefined || endpoint === undefined) return null;
  return {
    ...location,
    endpoint,
    region: variables.BACKUP_S3_REGION,
    style: variables.BACKUP_S3_STYLE,
    credentials: variables.BACKUP_S3_CREDENTIALS ?? null,
    schedule: variables.BACKUP_SCHEDULE,
    keep: variables.BACKUP_KEEP === "forever" ? null : variables.BACKUP_KEEP,
  };
}

export function findBackupConflicts(environment: Environment): string[] {
  const { BACKUP_S3_URL, BACKUP_S3_ENDPOINT, BACKUP_RECIPIENTS } = environment;
  if (BACKUP_S3_URL === undefined) {
    // Otherwise an operator could believe that backups are written.
    const problem = "BACKUP_S3_ENDPOINT: expected BACKUP_S3_URL to be set as well";
    return BACKUP_S3_ENDPOINT === undefined ? [] : [problem];
  }
  const problems: string[] = [];
  if (BACKUP_RECIPIENTS === undefined) {
    problems.push(
      "BACKUP_S3_URL: expected BACKUP_RECIPIENTS to be set as well, because scheduled backups are always encrypted",
    );
  }
  if (BACKUP_S3_ENDPOINT === undefined) {
    problems.push(
      "BACKUP_S3_URL: expected BACKUP_S3_ENDPOINT to be set as well, to the URL of the store",
    );
  }
  const { BACKUP_S3_STYLE } = environment;
  const host = URL.parse(BACKUP_S3_ENDPOINT ?? "")?.hostname ?? "";
  if (BACKUP_S3_STYLE === "virtual" && isIP(host.replaceAll(/[[\]]/g, "")) !== 0)
    problems.push("BACKUP_S3_STYLE: expected path, because BACKUP_S3_ENDPOINT is an IP address");
  return problems;
}
