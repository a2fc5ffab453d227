/** A bucket for the scheduled backups of a rehearsal. The `minio` on the user's PATH serves it. */
import { randomBytes } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { host } from "../../clusterAccess/ports.ts";
import { describeError } from "../../lib/failure.ts";
import type { Processes } from "./processes.ts";

export type Bucket = {
  readonly url: string;
  readonly endpoint: string;
  readonly region: string;
  /** In the form of `BACKUP_S3_CREDENTIALS`. */
  readonly credentials: string;
};

const bucketName = "backups";
const user = "rehearsal";
const responseTimeoutMs = 5_000;

/** @throws Error if MinIO is not installed, or does not start */
export async function startBucket(
  processes: Processes,
  folder: string,
  port: number,
): Promise<Bucket> {
  const objects = join(folder, "objects");
  // MinIO takes each folder in its directory for a bucket.
  await mkdir(join(objects, bucketName), { recursive: true });
  const password = randomBytes(16).toString("hex");
  const { PATH = "" } = process.env;
  await processes.start("minio", ["server", "--address", `${host}:${port}`, objects], {
    program: "minio",
    env: {
      PATH,
      HOME: folder,
      MINIO_ROOT_USER: user,
      MINIO_ROOT_PASSWORD: password,
      MINIO_UPDATE: "off",
      MINIO_CALLHOME_ENABLE: "off",
      MINIO_BROWSER: "off",
      // Otherwise it reserves 1 GiB for buffers.
      MINIO_CI_CD: "on",
    },
  });
  const endpoint = `http://${host}:${port}`;
  await processes.waitFor("minio", () =>
    fetch(`${endpoint}/minio/health/cluster`, {
      signal: AbortSignal.timeout(responseTimeoutMs),
    }).then(({ ok, status }) => (ok ? null : `status ${status}`), describeError),
  );
  return {
    url: `s3://${bucketName}/rehearsal`,
    endpoint,
    region: "us-east-1",
    credentials: `${user}:${password}`,
  };
}
