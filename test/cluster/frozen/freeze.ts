/**
 * Freezes a cluster of this checkout in `releases/VERSION`, which frozen.test.ts then opens. Run it once for each
 * release, from the root of the repository: `node test/cluster/frozen/freeze.ts`.
 */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import manifest from "../../../package.json" with { type: "json" };
import { program, runCli } from "../../support/commandLine.ts";
import { pack, releasesFolder } from "./archive.ts";
import { type Client, call, callEtcd, fetchStatus, password, send, signIn } from "./client.ts";
import * as sample from "./sample.ts";
import * as stored from "./stored.ts";

type App = Client & { readonly prefix: string; stop(): void };

/** The chain keeps the members' addresses, so they must be neither those of `npm start` nor those of tests. */
const basePort = 14_081;
const url = `https://127.0.0.1:${basePort}`;
/** Each part of the sample takes far fewer entries, so the only snapshot lies between the two. */
const snapshotEvery = 300;
const target = join(releasesFolder, manifest.version);

if (existsSync(target)) throw new Error(`${target} exists, and a release is frozen only once`);
await using scratch = await mkdtempDisposable(join(tmpdir(), "freeze-"));
const files = join(scratch.path, "files");
const dataDir = join(files, ".cluster");
Object.assign(process.env, { DSTACK_CLUSTER_DATA_DIR: dataDir, ETCDCTL_PASSWORD: password });

const deployment = join(scratch.path, "deployment");
await runCli(["deploy", "--rehearse", "--yes", "--dir", deployment]);
// The chain's events would take several times the space of the sample, and masked files cannot be compressed.
await runCli(["start", "--detach", "--tls", "--no-governance", "--base-port", `${basePort}`], {
  SERVICES: ["notes", "diary"].map((name) => `${import.meta.dirname}/services/${name}.ts`).join(),
  SNAPSHOT_EVERY: `${snapshotEvery}`,
  ANCHOR_EVERY_MS: "2000",
});
const expected = await fillAndExport().finally(() => runCli(["stop"]));
await cp(join(deployment, "rehearsal/deployment.json"), join(target, "deployment/deployment.json"));
await writeFile(join(target, "stored.json"), `${JSON.stringify(expected, null, 2)}\n`);
pack(files, join(target, "cluster.tar.zst"));

async function fillAndExport(): Promise<stored.Stored> {
  await sample.enablePermissions({ url });
  const app = await startApp();
  try {
    const root = await signIn(url);
    const commands = [...(await writePart(root, app, "snapshot"))];
    // The first value of `snapshot/history` is then no longer readable.
    await callEtcd(root, "kv/compaction", { revision: await findSecondVersion(root) });
    await fillUntilSnapshot(root);
    commands.push(...(await writePart(root, app, "log")));
    const anchorIndex = await waitForAnchor(root);
    await exportAll(root, anchorIndex);
    const revision = await stored.readRevision(root);
    return {
      revision,
      keys: await stored.readKeys(root, revision),
      history: await stored.readHistory(root, revision),
      leases: await stored.readLeases(root),
      access: await stored.readAccess(root),
      queries: await stored.readQueries(root, sample.sampleQueries),
      commands,
      privateKeys: await stored.readKeysBelow(app, app.prefix),
      anchorIndex,
    };
  } finally {
    app.stop();
  }
}

async function startApp(): Promise<App> {
  const args = [program, "app", "frozen", "--role", "private", "--json"];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  let text = "";
  // The command goes on running, so the end of its document is the only sign that it is signed in.
  for await (const line of createInterface(child.stdout)) {
    text += line;
    if (line === "}") break;
  }
  const { url, appId } = JSON.parse(text);
  return { url, prefix: `dstack-cluster/.private/apps/${appId}/`, stop: () => child.kill() };
}

async function writePart(root: Client, app: App, part: sample.Part) {
  const leaseId = 10 * (sample.parts.indexOf(part) + 1);
  await sample.writeKeys(root, `${part}/`, leaseId);
  await sample.writeKeys(app, `${app.prefix}${part}/`, leaseId + 1);
  await sample.addUser(root, part);
  return await sample.sendCommands(root, sample.listCommands(part));
}

async function findSecondVersion(root: Client): Promise<number> {
  type Range = { readonly kvs: readonly [{ readonly create_revision: string }] };
  const { kvs } = await callEtcd<Range>(root, "kv/range", { key: btoa("snapshot/history") });
  return Number(kvs[0].create_revision) + 1;
}

/** Leases add entries to the log, but no revisions to the history. */
async function fillUntilSnapshot(root: Client): Promise<void> {
  while ((await fetchStatus(root)).lastIndex < snapshotEvery + 30) {
    await callEtcd(root, "lease/grant", { ID: 1, TTL: 60 });
    await callEtcd(root, "lease/revoke", { ID: 1 });
  }
}

async function waitForAnchor(root: Client): Promise<number> {
  const { lastIndex } = await fetchStatus(root);
  for (;;) {
    const { anchor } = await fetchStatus(root);
    if (anchor !== null && anchor.index >= lastIndex) return anchor.index;
    await delay(200);
  }
}

async function exportAll(root: Client, anchorIndex: number): Promise<void> {
  const receipt = await call(root, { route: `GET /receipts/${anchorIndex}` });
  const receiptFile = join(files, "receipt.json");
  await writeFile(receiptFile, JSON.stringify(receipt));
  await runCli(["receipt", receiptFile, "--save-roster", join(files, "roster.json")]);
  await runCli(["backup", join(files, "backup"), "--user", "root"]);
  await runCli(["store", "save", join(files, "keys.jsonl"), "--user", "root"]);
  const stream = await send(root, { route: "POST /v3/maintenance/snapshot", body: {} });
  const blobs = (await stream.text()).matchAll(/"blob":"([^"]*)"/g);
  const pieces = [...blobs].map(([, blob = ""]) => Buffer.from(blob, "base64"));
  await writeFile(join(files, "etcd.snapshot"), Buffer.concat(pieces));
}
