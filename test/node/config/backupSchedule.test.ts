import { expect, test } from "vitest";
import { readConfig } from "../../../node/src/config/config.ts";

const environment = {
  RPC_URLS: "https://a",
  CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
  ENDPOINT: "https://b",
  PEER_ENDPOINT: "b:1",
  BACKUP_RECIPIENTS: `age1${"q".repeat(58)}`,
  BACKUP_S3_URL: "s3://bucket/a/b.c/",
  BACKUP_S3_ENDPOINT: "http://127.0.0.1:9000",
  BACKUP_S3_CREDENTIALS: "id:a/b+c:d",
};

test("the location and the credentials of scheduled backups are split into their parts", () => {
  const credentials = { accessKeyId: "id", secretAccessKey: "a/b+c:d" };
  expect(readConfig(environment)).toMatchObject({
    config: { backupSchedule: { bucket: "bucket", prefix: "a/b.c/", credentials } },
  });
});

test.each([
  ["BACKUP_RECIPIENTS", "", "BACKUP_S3_URL: expected BACKUP_RECIPIENTS"],
  ["BACKUP_S3_ENDPOINT", "", "BACKUP_S3_URL: expected BACKUP_S3_ENDPOINT"],
  ["BACKUP_S3_URL", "", "BACKUP_S3_ENDPOINT: expected BACKUP_S3_URL"],
  ["BACKUP_S3_URL", "s3://bucket/../hunter2", "BACKUP_S3_URL: expected s3://"],
  ["BACKUP_S3_URL", "s3://id:hunter2@bucket", "BACKUP_S3_URL: expected s3://"],
  ["BACKUP_S3_ENDPOINT", "https://id:hunter2@a", "BACKUP_S3_ENDPOINT: expected an http URL"],
  ["BACKUP_S3_CREDENTIALS", "hunter2", "BACKUP_S3_CREDENTIALS: expected ACCESS_KEY_ID:"],
  ["BACKUP_S3_STYLE", "virtual", "BACKUP_S3_STYLE: expected path"],
  ["BACKUP_SCHEDULE", "0 0 30 2 *", "BACKUP_SCHEDULE: expected words"],
  ["BACKUP_SCHEDULE", "2030-01-01T00:00:00", "BACKUP_SCHEDULE: expected words"],
  ["BACKUP_KEEP", "0", "BACKUP_KEEP: expected a whole number from 1"],
])("%s=%s is refused without showing a secret", (name, value, problem) => {
  const result = readConfig({ ...environment, [name]: value });
  expect(result).toMatchObject({ ok: false, problems: [expect.stringContaining(problem)] });
  expect(JSON.stringify(result)).not.toContain("hunter2");
});
