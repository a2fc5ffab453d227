/** The reasons why a move cannot use a backup. test/cluster/optional/move.test.ts has the whole command. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { probeBackups } from "../../../scripts/move/chooseMethod.ts";
import { inspectTarget } from "../../../scripts/move/restoreTarget.ts";
import { type Etcd, openEtcd } from "../../../scripts/store/etcd.ts";
import { type BackupCluster, createBackupCluster } from "../../support/backupCluster.ts";
import { cluster as old } from "../../support/signedCheckpoints.ts";

async function serve(respond: (path: string) => Response | Promise<Response>) {
  const server = createServer(async ({ url = "" }, outgoing) => {
    const response = await respond(url);
    outgoing.writeHead(response.status).end(Buffer.from(await response.arrayBuffer()));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const etcd = await openEtcd({ url, user: null, pin: null });
  onTestFinished(() => {
    etcd.close();
    server.close();
  });
  return { url, etcd };
}

const serveCluster = ({ app }: BackupCluster) =>
  serve((path) => app.request(path, { method: "POST" }));
const serveRefusal = (status: number, code: string) =>
  serve(() => Response.json({ code, detail: "refused" }, { status }));
const probe = ({ etcd }: { readonly etcd: Etcd }) => probeBackups(etcd, undefined);

test("an unencrypted backup needs no identity, and members in CVMs need recipients", async () => {
  const cluster = createBackupCluster();
  const member = await serveCluster(cluster);
  expect(await probe(member)).toEqual({ isEncrypted: false });
  Object.assign(cluster.nodeState, { attestationRoot: "intel" });
  expect(await probe(member)).toMatchObject({
    reason: expect.stringContaining("no BACKUP_RECIPIENTS"),
  });
});

test("refusals at either side are errors", async () => {
  const busy = await serveRefusal(429, "node.overloaded");
  await expect(probe(busy)).rejects.toThrow("refused");
  await expect(inspectTarget(old, busy)).rejects.toThrow("refused");
});

test("an unfinished restore may be replaced only if its backup is from the old cluster", async () => {
  const [source, target] = [createBackupCluster(), createBackupCluster()];
  const next = await serveCluster(target);
  expect(await inspectTarget(old, next)).toEqual({ obstacle: null, restore: null });
  await source.ask("kv/put", { key: btoa("a"), value: btoa("1") });
  const file = await source.backUp();
  await target.restore(file, { mayFinish: async () => false });
  expect(await inspectTarget(old, next)).toMatchObject({
    obstacle: null,
    restore: { isFinished: false },
  });
  await expect(inspectTarget({ contract: "0x1" }, next)).rejects.toThrow(
    "another cluster's backup",
  );

  await target.restore(file);
  expect(await inspectTarget(old, next)).toMatchObject({
    obstacle: { reason: expect.stringContaining("has already restored") },
    restore: { isFinished: true },
  });
});

test("new members in CVMs are an obstacle without ALLOW_RESTORE", async () => {
  const target = createBackupCluster();
  Object.assign(target.nodeState, { attestationRoot: "intel" });
  expect(await inspectTarget(old, await serveCluster(target))).toMatchObject({
    obstacle: { remedy: expect.stringContaining("ALLOW_RESTORE=on") },
  });
});

test("only root may inspect a cluster", async () => {
  const { ask, connect } = createBackupCluster();
  await ask("auth/user/add", { name: "root", password: "secret" });
  await ask("auth/user/grant", { user: "root", role: "root" });
  await ask("auth/enable", {});
  await expect(connect().call("/@cluster/restore/inspect", { body: {} })).rejects.toThrow("401");
});
