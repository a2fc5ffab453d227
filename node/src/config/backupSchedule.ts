/** The variables of scheduled backups. */
import { isIP } from "node:net";
import { z } from "zod";
import { calendarExpected, nextDueTime, parseCalendar } from "../lib/calendar.ts";
import {
  type Environment,
  oneOf,
  readHttpOrigin,
  secret,
  text,
  url,
  wholeNumberOrForever,
} from "./values.ts";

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

export const backupScheduleSchema = z.object({
  BACKUP_S3_URL: url(
    "s3://BUCKET or s3://BUCKET/PREFIX; a bucket has 3 to 63 lower-case letters, digits, dots and hyphens, and a prefix may also have capitals and underscores",
    readLocation,
  ).optional(),
  BACKUP_S3_ENDPOINT: url(
    "an http URL without a path: the bucket belongs in BACKUP_S3_URL, and stores below a path are not supported",
    readHttpOrigin,
  ).optional(),
  BACKUP_S3_REGION: text("a region, such as eu-central-1", (value) =>
    /^[\w-]{1,64}$/.test(value) ? value : undefined,
  ).default("us-east-1"),
  BACKUP_S3_STYLE: oneOf(["path", "virtual"]).default("path"),
  BACKUP_S3_CREDENTIALS: secret("ACCESS_KEY_ID:SECRET_ACCESS_KEY", readCredentials).optional(),
  BACKUP_SCHEDULE: text(calendarExpected.replace(/^expected /, ""), readSchedule).default(
    "0 3 * * *",
  ),
  BACKUP_KEEP: wholeNumberOrForever(1, 100_000).default(14),
});

export function toBackupSchedule(
  variables: z.output<typeof backupScheduleSchema>,
): BackupScheduleConfig | null {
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

/** Accepts only names that need no escaping in a URL or in XML, and no `.` or `..`. */
function readLocation(value: string) {
  const [scheme, empty, bucket = "", ...folders] = value.replace(/\/$/, "").split("/");
  const isValid =
    scheme === "s3:" &&
    empty === "" &&
    value.length <= 512 &&
    /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(bucket) &&
    folders.every((folder) => /^[\w-][\w.-]*$/.test(folder));
  return isValid ? { bucket, prefix: folders.map((folder) => `${folder}/`).join("") } : undefined;
}

function readCredentials(value: string) {
  const [, accessKeyId, secretAccessKey] = /^([\w.@$+=-]+):([!-~]+)$/.exec(value) ?? [];
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  return { accessKeyId, secretAccessKey };
}

function readSchedule(value: string): string | undefined {
  const calendar = parseCalendar(value);
  // croner also accepts a single date, and a day such as the 30th of February.
  const first =
    calendar === null || /\d-\d\d-\d/.test(value) ? null : nextDueTime(calendar, "UTC", 0);
  return first === null ? undefined : value;
}
