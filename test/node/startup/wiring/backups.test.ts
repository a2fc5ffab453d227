/** A running node lets only permitted callers take or restore a backup. */
import { buffer } from "node:stream/consumers";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import { serveHttp } from "../../../support/servers.ts";
import { createTestBed, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const recipient = await identityToRecipient(await generateIdentity());

const emptyBackup = {
  revision: 1,
  index: 1,
  bump: 0,
  itemCount: 0,
  clusterVersion: 1,
  services: [],
  permissions: "off",
  cluster: null,
  memoryBytes: 0,
  diskBytes: 0,
  startsOver: false,
  staged: { recordCount: 0, signed: null },
};

test("ALLOW_RESTORE: a node with real quotes begins a restore only with it", async () => {
  async function beginRestore(ALLOW_RESTORE: string) {
    const node = await createTestBed(simulator).serve({ ALLOW_RESTORE });
    const headers = { "restore-ticket": "ab".repeat(32) };
    return await node.request("POST /@cluster/restore/staged", emptyBackup, { headers });
  }
  expect((await beginRestore("")).text).toContain("does not allow a restore");
  expect((await beginRestore("on")).status).toBe(200);
});

test("BACKUP_RECIPIENTS: a node with real quotes writes only encrypted backups", async () => {
  const download = async (BACKUP_RECIPIENTS: string) => {
    const node = await createTestBed(simulator).serve({ BACKUP_RECIPIENTS, CHECKPOINT_MS: "100" });
    return await node.request("POST /@cluster/backup");
  };
  expect((await download("")).body).toMatchObject({ code: "command.refused" });
  expect((await download(recipient)).text).toContain("age-encryption.org/v1");
});

test("PRIVATE_BACKUP_RECIPIENTS, PRIVATE_BACKUP_SIGNERS: private state is shared with these clusters only", async () => {
  const signer = "5a".repeat(32);
  const node = await createTestBed(simulator).serve({
    BACKUP_RECIPIENTS: await identityToRecipient(await generateIdentity()),
    PRIVATE_BACKUP_RECIPIENTS: recipient,
    PRIVATE_BACKUP_SIGNERS: signer,
  });
  expect((await node.request("GET /@cluster/private/keys")).body).toMatchObject({
    otherRecipients: [recipient],
    otherSigners: [signer],
  });
});

test("BACKUP_S3_URL, BACKUP_S3_ENDPOINT, BACKUP_S3_REGION, BACKUP_S3_CREDENTIALS, BACKUP_SCHEDULE, BACKUP_KEEP: a scheduled backup is stored, and only that many are kept", async () => {
  const objects = new Map<string, string>();
  const credentials = new Set<string | undefined>();
  const endpoint = await serveHttp(async (request, response) => {
    const key = new URL(request.url ?? "", "http://s3").pathname.replace("/bucket/", "");
    credentials.add(
      /Credential=(\w+)\/\d+\/([\w-]+)/.exec(`${request.headers.authorization}`)?.slice(1).join(),
    );
    const body = (await buffer(request)).toString("latin1");
    if (request.method === "DELETE") objects.delete(key);
    if (request.method === "PUT") {
      const inYear = (year: number) => key.replace(/\d{4}(?=[^/]*$)/, `${year}`);
      objects.set(inYear(2001), "").set(inYear(2002), "").set(key, body);
    }
    const listed = [...objects.keys()].map((name) => `<Contents><Key>${name}</Key></Contents>`);
    response.setHeader("etag", '"1"');
    response.end(`<ListBucketResult>${listed.join("")}</ListBucketResult>`);
  });
  const { serve, setClockSpeed } = createTestBed(simulator);
  const node = await serve({
    BACKUP_RECIPIENTS: recipient,
    BACKUP_S3_URL: "s3://bucket/prefix",
    BACKUP_S3_ENDPOINT: endpoint,
    BACKUP_S3_REGION: "here-1",
    BACKUP_S3_CREDENTIALS: "id:secret",
    BACKUP_SCHEDULE: "0 5 1 1 *",
    BACKUP_KEEP: "2",
    CHECKPOINT_MS: "100",
  });
  // A leader leaves the backup to its followers for ten seconds.
  setClockSpeed(15);
  const names = [/^prefix\/.*\/\D*2002/, /^prefix\//].map((name) => expect.stringMatching(name));
  await until(() => expect([...objects.keys()]).toEqual(names));
  expect([...objects.values()].at(-1)).toMatch(/^age-encryption/);
  expect([...credentials]).toEqual(["id,here-1"]);
  expect((await node.status()).backup.schedule).toBe("0 5 1 1 *");
});
