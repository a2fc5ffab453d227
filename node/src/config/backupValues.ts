/** Reads the values of the variables for backups. */
import { nextDueTime, parseCalendar } from "../lib/calendar.ts";

/** `age-keygen -y` prints the recipients of several keys on several lines, and age's files of recipients have comments. */
export function splitRecipients(value: string): string[] {
  return value
    .replace(/^\s*#.*/gm, "")
    .trim()
    .split(/\s*[,\n]\s*/);
}

export function readRecipients(value: string): string[] | undefined {
  const recipients = splitRecipients(value);
  return recipients.every((recipient) => /^age1[0-9a-z]{58,}$/.test(recipient))
    ? recipients
    : undefined;
}

export function readSigners(value: string): string[] | undefined {
  const signers = value.split(",").map((signer) => signer.trim().toLowerCase());
  return signers.every((signer) => /^[0-9a-f]{64}$/.test(signer)) ? signers : undefined;
}

/** Accepts only names that need no escaping in a URL or in XML, and no `.` or `..`. */
export function readS3Location(value: string) {
  const [scheme, empty, bucket = "", ...folders] = value.replace(/\/$/, "").split("/");
  const isValid =
    scheme === "s3:" &&
    empty === "" &&
    value.length <= 512 &&
    /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(bucket) &&
    folders.every((folder) => /^[\w-][\w.-]*$/.test(folder));
  return isValid ? { bucket, prefix: folders.map((folder) => `${folder}/`).join("") } : undefined;
}

export function readS3Credentials(value: string) {
  const [, accessKeyId, secretAccessKey] = /^([\w.@$+=-]+):([!-~]+)$/.exec(value) ?? [];
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  return { accessKeyId, secretAccessKey };
}

export function readSchedule(value: string): string | undefined {
  const calendar = parseCalendar(value);
  // croner also accepts a single date, and a day such as the 30th of February.
  const first =
    calendar === null || /\d-\d\d-\d/.test(value) ? null : nextDueTime(calendar, "UTC", 0);
  return first === null ? undefined : value;
}
