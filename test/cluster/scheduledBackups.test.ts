/** Scheduled backups with the real programs: MinIO verifies the signatures, curl downloads, and age decrypts. */
import { execFile, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import dns from "node:dns";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import type { NodeStatus } from "../../node/src/runtime/api/status.ts";
import type { S3Options } from "../../node/src/storage/s3/request.ts";
import { createS3Store } from "../../node/src/storage/s3/s3Store.ts";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import { attemptMs, getJson } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { runCli } from "../support/commandLine.ts";
import { useFastClock } from "../support/fastClock.ts";
import { sharedFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";
import { freePort, type RunningProcess, startProcess } from "../support/processes.ts";

const hasPrograms = ["minio", "age", "curl"].every(
  (program) => spawnSync(program, ["--version"]).status === 0,
);
const credentials = { accessKeyId: "operator", secretAccessKey: "a/secret+key" };
const login = `${credentials.accessKeyId}:${credentials.secretAccessKey}`;
const clock = useFastClock();
const { signal } = new AbortController();

async function run(program: string, ...args: readonly string[]): Promise<Buffer> {
  const options = { encoding: "buffer", maxBuffer: 64 * 1_048_576 } as const;
  return (await promisify(execFile)(program, args, options)).stdout;
}

let endpoint = "";
/** The nodes, by their numbers, that start without the credentials, as the members of other holders do. */
const withoutCredentials = new Set([1, 2, 3]);

const curl = (path: string, ...args: readonly string[]) =>
  run(
    "curl",
    ...["--silent", "--fail", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3"],
    ...["--user", login, "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"],
    ...[...args, `${endpoint}/${path}`],
  );

function createStore(change: Partial<S3Options> = {}) {
  const location = { endpoint, bucket: "backups", prefix: "store/", region: "us-east-1" };
  return createS3Store({ ...location, style: "path", credentials, nowMs: Date.now, ...change });
}

function upload(key: string, bytes: Uint8Array, change: Partial<S3Options> = {}) {
  const chunks = ReadableStream.from([bytes]);
  return createStore(change).upload(key, chunks, { expectedBytes: 0, signal });
}

/** @returns the path of the last backup, once it differs from `previous` */
function waitForBackup(cluster: Cluster, previous = ""): Promise<string> {
  async function fetchNewPath(): Promise<string> {
    const { backup } = await getJson<NodeStatus>(`${cluster.nodes[0]?.url}/status`, attemptMs);
    const path = backup.last?.location?.replace("s3://", "") ?? previous;
    expect(path, backup.failure ?? "").not.toBe(previous);
    return path;
  }
  // A new leader waits ten seconds before its first backup.
  const pace = { skippedMsMax: 8_000, stepMs: 400 };
  return clock.hurry(cluster, pace, () => vi.waitFor(fetchNewPath, patienceMs));
}

async function startMinio(folder: string): Promise<RunningProcess> {
  const address = `127.0.0.1:${await freePort()}`;
  endpoint = `http://${address}`;
  return await startProcess({
    command: "minio",
    args: ["server", "--address", address, "--certs-dir", folder, join(folder, "objects")],
    ready: /^API: /,
    env: {
      MINIO_ROOT_USER: credentials.accessKeyId,
      MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
      MINIO_DOMAIN: "s3.test",
      MINIO_UPDATE: "off",
      MINIO_CALLHOME_ENABLE: "off",
      MINIO_BROWSER: "off",
      // Otherwise it reserves 1 GiB for buffers.
      MINIO_CI_CD: "on",
    },
  });
}

async function expectNoFailure(url: string): Promise<void> {
  const { backup, away = [] } = await getJson<NodeStatus>(`${url}/status`);
  expect({ failure: backup.failure, away }).toEqual({ failure: null, away: [] });
  expect(await (await fetch(`${url}/metrics`)).text()).toMatch(/^dstack_cluster_healthy 1$/m);
}

describe.skipIf(!hasPrograms)("with MinIO", () => {
  const folder = sharedFolder();
  const identity = join(folder, "key.txt");
  let minio: RunningProcess | undefined;
  afterAll(() => minio?.stop("SIGKILL"));

  const cluster = useCluster(async () => {
    minio = await startMinio(folder);
    await vi.waitFor(() => curl("backups", "--request", "PUT"), patienceMs);
    await run("age-keygen", "-o", identity);
    const nodeEnvironment = {
      BACKUP_RECIPIENTS: String(await run("age-keygen", "-y", identity)).trim(),
      BACKUP_S3_URL: "s3://backups/cluster",
      BACKUP_S3_ENDPOINT: endpoint,
      BACKUP_S3_CREDENTIALS: login,
      BACKUP_SCHEDULE: "0 0 29 2 *",
      BACKUP_KEEP: "1",
      CHECKPOINT_MS: "100",
      // A second is short on the fast clock.
      SUSPECT_AFTER_MS: "10000",
    };
    return {
      nodeEnvironment,
      adaptNode: (number, command) =>
        withoutCredentials.has(number)
          ? { ...command, env: { ...command.env, BACKUP_S3_CREDENTIALS: "" } }
          : command,
    };
  });

  test("a member writes the backup while the leader lacks the credentials, and no member reports a failure", async () => {
    const follower = ((await leaderPosition(cluster)) + 1) % 3;
    withoutCredentials.delete(follower + 1);
    await cluster.kill(follower, "SIGTERM");
    await cluster.restart(follower);
    await cluster.waitUntilServing(patienceMs);
    await waitForBackup(cluster);
    for (const { url } of cluster.nodes) await expectNoFailure(url);
  });

  test("one member writes a backup that can be checked and restored, and a restore is backed up", async () => {
    const first = await waitForBackup(cluster);
    const [encrypted, decrypted] = [join(folder, "first.age"), join(folder, "first")];
    await curl(first, "--output", encrypted);
    await run("age", "--decrypt", "--identity", identity, "--output", decrypted, encrypted);
    const target = ["--data-dir", cluster.layout.dataDir];
    await runCli(["backup", "--check", decrypted, ...target]);
    await runCli(["restore", encrypted, "--identity", identity, ...target]);

    const second = await waitForBackup(cluster, first);
    expect(second).toMatch(/-r1\d{9}\.backup\.age$/);
    const listing = String(await curl("backups?list-type=2&prefix=cluster"));
    const paths = [...listing.matchAll(/<Key>(.*?)</g)].map(([, key]) => `backups/${key}`);
    expect(paths.toSorted()).toEqual([first, second].toSorted());
  });

  test("after a recovery, backups go on in a new folder, and the earlier ones stay", async () => {
    const list = async () =>
      String(await curl("backups?list-type=2&prefix=cluster")).match(/(?<=<Key>)[^<]+/g) ?? [];
    const [last, earlier] = [await waitForBackup(cluster), await list()];
    const backup = { file: join(folder, "last.age"), identity };
    await curl(last, "--output", backup.file);
    await cluster.recovery.declare(backup);
    await cluster.recovery.replaceMembers();
    await cluster.recovery.restore(backup);

    const next = await waitForBackup(cluster, last);
    expect(next).toMatch(/-r1\d{12}\.backup\.age$/);
    expect(dirname(next)).not.toBe(dirname(last));
    expect(await list()).toEqual([...earlier, next.replace("backups/", "")].toSorted());
  }, 300_000);

  test("an object of several parts is uploaded, listed and deleted", async () => {
    const content = randomBytes(17 * 1_048_576);
    await upload("parts/object", content);
    expect((await curl("backups/store/parts/object")).equals(content)).toBe(true);
    const store = createStore();
    expect(await store.list("parts/", signal)).toEqual(["parts/object"]);
    await store.delete("parts/object", signal);
    expect(await store.list("parts/", signal)).toEqual([]);
  });

  test("an abandoned upload is found and aborted", async () => {
    await curl("backups/store/left/object?uploads=", "--request", "POST");
    const store = createStore();
    const uploads = await store.listUploads("left/", signal);
    expect(uploads).toMatchObject([{ key: "left/object" }]);
    for (const each of uploads) await store.abortUpload(each, signal);
    expect(await store.listUploads("left/", signal)).toEqual([]);
  });

  test("the bucket's name can be part of the host name", async () => {
    const { lookup } = dns;
    const spy = vi.spyOn(dns, "lookup");
    spy.mockImplementation((_host, ...args) => Reflect.apply(lookup, dns, ["127.0.0.1", ...args]));
    onTestFinished(() => spy.mockRestore());
    const change = {
      endpoint: endpoint.replace("127.0.0.1", "s3.test"),
      style: "virtual",
    } as const;
    await upload("virtual/object", Buffer.from("content"), change);
    expect(await createStore(change).list("virtual/", signal)).toEqual(["virtual/object"]);
    expect(String(await curl("backups/store/virtual/object"))).toBe("content");
  });

  test.each<readonly [string, Partial<S3Options>]>([
    ["SignatureDoesNotMatch", { credentials: { ...credentials, secretAccessKey: "wrong" } }],
    ["InvalidAccessKeyId", { credentials: { ...credentials, accessKeyId: "wrong" } }],
    ["NoSuchBucket", { bucket: "missing" }],
  ])("the refusal %s is reported with a remedy", async (code, change) => {
    await expect(upload("refused", Buffer.from("x"), change)).rejects.toThrow(`(${code}); c`);
  });
});
