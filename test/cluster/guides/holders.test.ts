/**
 * Three parties follow docs/deploy/holders.md under a timelock, while an app writes. Each holder works in a clone of the owner's
 * repository. The steps run in order, on one cluster. If GUIDES_LOG names a file, that gets each command and its output.
 */
import { afterAll, expect, test } from "vitest";
import { sharedFolder } from "../../support/folders.ts";
import { freePort } from "../../support/processes.ts";
import { findBlock } from "./blocks.ts";
import { createReader } from "./reader.ts";
import { type Shop, startShop } from "./shop.ts";
import { prepareClone } from "./terminals.ts";

type Holder = "bob" | "carol";

const stepMsMax = 900_000;
const holders = ["bob", "carol"] as const;
const ownersGit =
  "git --git-dir=owner.git --work-tree=deployment/ -c user.name=o -c user.email=o@o";
const noQuorum = "No address holds a quorum of the 5 members";

const clone = sharedFolder();
const reader = createReader(clone);
const { run } = reader;
let sidecarUrl = "";
let shop: Shop;
let hasFailed = false;

/** Runs a command of the owner, who then commits the folder. @returns its output, after checking the multisig's calls */
async function runAsOwner(command: string, callCount: number): Promise<string> {
  const before = reader.multisigCalls.length;
  const output = await run(`${command} 2>&1`);
  expect(reader.multisigCalls.length - before, output).toBe(callCount);
  await run(`${ownersGit} add --all && ${ownersGit} commit --allow-empty --message run`);
  return output;
}

function pasteAsOwner(text: string, callCount: number): Promise<string> {
  return runAsOwner(findBlock("deploy/holders", text), callCount);
}

/** The holder has its own keys for the RPC providers. */
async function runAs(holder: Holder, command: string): Promise<string> {
  const inClone = `cd ${holder} && git -C deployment pull --quiet && export RPC_KEYS=${listKeys(holder)}`;
  const output = await run(`${inClone}\n${command} 2>&1`);
  expect(await run(`git -C ${holder}/deployment status --porcelain --ignored`)).toBe("");
  return output;
}

function pasteAs(holder: Holder, text: string): Promise<string> {
  return runAs(holder, findBlock("deploy/holders", text));
}

function listKeys(party: string): string {
  return [1, 2, 3].map((number) => `key-of-${party}-${number}`).join();
}

function verify(): Promise<string> {
  return run(findBlock("deploy/holders", "dstack-cluster verify"));
}

/** Deletes the CVMs whose names end like this, with their disks. */
async function loseMachines(...members: readonly string[]): Promise<void> {
  const prefix = await run("jq -r '.contract[2:10]' deployment/deployment.json");
  for (const name of members) await run(`sh deployment/delete-cvm.sh cluster-${prefix}-${name}`);
}

/** The connections of a member that is lost or removed are cut, which fails the write in flight and opens the client's circuit breaker. */
async function expectWritesAfterLoss(): Promise<void> {
  // The write in flight may have succeeded just before.
  const writtenCount = shop.written.length + 1;
  await expect.poll(() => shop.written.length).toBeGreaterThan(writtenCount);
  for (const failure of shop.takeFailedWrites())
    expect(failure).toMatch(/UNAVAILABLE|circuit breaker/);
}

function step(title: string, take: () => Promise<void>): void {
  test(title, { timeout: stepMsMax }, async () => {
    expect(hasFailed, "an earlier step has failed").toBe(false);
    hasFailed = true;
    await take();
    await shop.expectUndisturbed();
    hasFailed = false;
  });
}

afterAll(async () => {
  // After a failed step, the app may have stopped or never started.
  await Promise.allSettled([(async () => shop.abandon())()]);
  await reader.closeAll();
});

step("the owner hands three members to a timelock, and the holders clone the folder", async () => {
  prepareClone(clone);
  await reader.startRehearsal("deploy/holders");
  reader.variables.set("DELAY", "3s");
  // The rehearsal's own files are not part of a real folder.
  await run(
    `git init --quiet --bare owner.git && printf '%s\\n' logs '*.sh' running.json > owner.git/info/exclude`,
  );
  const deploy = 'npx dstack-cluster deploy --vmm "$HOST1" "$HOST2" "$HOST3" --account operator';
  const urls = (await run('echo "$RPC_URLS"')).replaceAll(/\/1\b/g, "/{key}");
  const withKeys = `RPC_KEYS=${listKeys("owner")} ${deploy} RPC_URLS=${urls}`;
  await runAsOwner(withKeys, 0);
  const app = reader.open("npx dstack-cluster app shop --namespace");
  [, sidecarUrl = ""] = await app.waitFor(/export ETCD_ENDPOINT=(.*)\n/);
  shop = await startShop(sidecarUrl);
  await runAsOwner(`${deploy} --timelock "$MULTISIG" --timelock-delay "$DELAY"`, 1);
  for (const holder of holders)
    await run(`rm ${holder}/deployment && git clone --quiet owner.git ${holder}/deployment`);
});

step("three seats take one operation, and the parties end with 2, 2 and 1", async () => {
  await pasteAsOwner("--invite", 1);
  await pasteAs("bob", '"$HOST4" "$HOST5" --account bob');
  await pasteAs("carol", '"$HOST6" --account carol');
  await shop.expectUndisturbed();
  await pasteAsOwner("--remove node3", 0);
  await loseMachines("node3");
  await expectWritesAfterLoss();
  const report = await verify();
  expect(report).toContain(noQuorum);
  for (const holder of ["$BOB", "$CAROL"]) expect(report).toContain(await run(`echo "${holder}"`));
});

step("an upgrade succeeds with late holders, and a pruning needs a quorum", async () => {
  await reader.scheduleOnly(findBlock("deploy/holders", "--release"));
  await runAsOwner("true", 0);
  const whilePending = await runAs("bob", "npx dstack-cluster doctor");
  expect(whilePending).toMatch(/^warning +compose hash .* not allowed yet/m);
  expect(whilePending).not.toContain("bob1: code");
  await reader.waitForDelay();
  expect(await pasteAsOwner("--release", 0)).toMatch(/bob1.*bob2.*carol/s);
  await expect(pasteAsOwner("--prune", 0)).rejects.toThrow("quorum");
  await pasteAs("bob", '"$HOST4" "$HOST5" --account bob');
  const warning = /^warning .*carol/m;
  expect(await runAsOwner("npx dstack-cluster doctor", 0)).toMatch(warning);
  expect(await runAs("carol", "npx dstack-cluster doctor")).toMatch(warning);
  await shop.expectUndisturbed();

  await pasteAsOwner("--prune", 1);
  await expect
    .poll(() => runAs("carol", "npx dstack-cluster doctor || true"))
    .toMatch(/^warning +carol: seat/m);
  await pasteAs("carol", '"$HOST6" --account carol');
  expect(await verify()).toContain(noQuorum);
  await expectWritesAfterLoss();
});

step("a holder replaces a lost machine without the owner", async () => {
  await loseMachines("bob1");
  await expectWritesAfterLoss();
  await pasteAs("bob", "--replace");
  expect(await verify()).toContain(noQuorum);
  await expectWritesAfterLoss();
});

step("a holder sells a token, and the buyer runs its member", async () => {
  await pasteAs("bob", "leave --account bob");
  await expectWritesAfterLoss();
  await pasteAs("bob", "transferFrom");
  await pasteAs("carol", '"$HOST6" "$HOST8" --account carol');
  expect(await verify()).toContain(noQuorum);
});

step("writes go on without the owner's machines, and the owner replaces them", async () => {
  await loseMachines("node1", "node2");
  await expectWritesAfterLoss();
  await pasteAsOwner("--remove node1 --remove node2", 0);
  expect(await verify()).toContain(noQuorum);
  await expectWritesAfterLoss();
});

step("a recovery keeps the seats of the tokens' present holders", async () => {
  const port = await freePort();
  const connect = `npx dstack-cluster connect "$CONTRACT" --rpc "$ETH_RPC_URL" --port ${port}`;
  await reader.startServer(connect);
  const { written } = shop;
  await shop.stop();
  await run(findBlock("operate/backup", "backup today.backup").replace("2379", `${port}`));
  await reader.stopServer(connect);
  await run("sh deployment/lose-machines.sh");

  expect(await pasteAsOwner("--recover", 1)).toContain(await run('echo "$CAROL"'));
  await runAs("bob", 'npx dstack-cluster join --vmm "$HOST7" --account bob');
  await pasteAs("carol", '"$HOST6" "$HOST8" --account carol');
  expect(await verify()).toContain(noQuorum);
  shop = await startShop(sidecarUrl);
  expect(shop.foundOrders).toEqual(expect.arrayContaining(written));
});

step("the owner revokes a seat", async () => {
  // The owner's members have moved since the guide's first sections.
  await runAsOwner(
    findBlock("deploy/holders", "--remove bob1").replace('"$HOST1" "$HOST2"', '"$HOST3"'),
    1,
  );
  expect(await verify()).not.toContain(await run('echo "$BOB"'));
  await expectWritesAfterLoss();
  await expect(pasteAs("bob", "--replace")).rejects.toThrow("revoked");
});

step("no folder has another party's secret", async () => {
  const folders = { owner: "deployment/", bob: "bob", carol: "carol" };
  const ownersSecrets = await run(
    "cat deployment/root-password; echo; grep SECRET deployment/backup-key.txt",
  );
  for (const [party, folder] of Object.entries(folders)) {
    const found = await run(`grep -rhoE 'key-of-[a-z]+' --exclude-dir=logs ${folder} | sort -u`);
    expect(found).toBe(`key-of-${party}`);
  }
  for (const secret of ownersSecrets.split(/\n+/))
    expect(await run(`grep -rlF -e '${secret}' bob carol || true`)).toBe("");
});
