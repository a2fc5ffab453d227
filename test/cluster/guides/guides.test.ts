/**
 * An app's year. A reader starts a rehearsal, and pastes the shell blocks of the guides as they are printed. Early on, a
 * timelock gets the contract, and an app starts behind the guide's sidecar. After each step, that app must have
 * its keys, its watch and its lock, and no failed write unless the step says so.
 *
 * The outages last days, on a clock that skips time (clock/clock.ts).
 *
 * The steps run in order, on one cluster, and use the guides' own ports. Each begins with the steps that it needs, so it
 * can run alone: `npx vitest run test/cluster/guides -t upgrade.md`. If GUIDES_LOG names a file, that gets each command and
 * its output, with their times.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFailed, test } from "vitest";
import { requireFreePorts } from "../../../scripts/clusterAccess/ports.ts";
import { sharedFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { freePort } from "../../support/processes.ts";
import { findBlock, readBlocks } from "./blocks.ts";
import { prepareClock } from "./clock/clock.ts";
import { outlastGrace, removeGrant, removeVersion } from "./outages/refusals.ts";
import { openScene, type Scene } from "./outages/scene.ts";
import {
  loseMembersProviders,
  losePccs,
  loseSidecarsProviders,
  stickEndpoints,
} from "./outages/withinGrace.ts";
import { createReader } from "./reader.ts";
import { type Shop, startShop } from "./shop.ts";
import { prepareClone, type Terminal } from "./terminals.ts";
import { followSqliteGuide } from "./tickets.ts";

/** A version of the app, in its simulated CVM. */
type Cvm = Awaited<ReturnType<typeof bootApp>>;

const hasPrograms = ["age-keygen", "curl", "etcdctl", "jq", "minio", "prometheus"].every(
  (program) => spawnSync(program, ["--help"]).error === undefined,
);
/** A step that runs alone also needs time for those before it. */
const stepMsMax = 1_800_000;
const slowly = { timeout: 3 * patienceMs, interval: 1_000 };
const realFiles = ["backup-key.txt", "deployment.json", "root-password"];
const asOwner = '--contract "$CONTRACT" --rpc "$ETH_RPC_URL" --account operator';
const connectBlock = findBlock("deploy/phala", "dstack-cluster connect");

const clone = sharedFolder();
const reader = createReader(clone);
const { follow, paste, run, variables } = reader;
let rehearsal: Terminal;
let app: { readonly cvm: Cvm; readonly shop: Shop } | null = null;

/** Declares a test. @returns a function that takes this step, unless that has happened */
function step(title: string, take: () => Promise<void>): () => Promise<void> {
  let taken: Promise<void> | undefined;
  function takeOnce(): Promise<void> {
    taken ??= take();
    return taken;
  }
  test(title, { skip: !hasPrograms, timeout: stepMsMax }, async () => {
    onTestFailed(() => console.log(app?.cvm.terminal.output() ?? "No app is running."));
    await takeOnce();
    await app?.shop.expectUndisturbed();
  });
  return takeOnce;
}

async function bootApp(options = "") {
  const terminal = reader.open(
    findBlock("build/sidecar", "app shop --compose").replace(/#.*/, options),
  );
  const [, appId = "", hash = ""] = await terminal.waitFor(
    /app ID (\w+) and the compose hash (\w+)/,
  );
  const [, osImage = ""] = await terminal.waitFor(/the OS image (\w+)/);
  /** Waits until the sidecar has opened its port. */
  const readVariable = async (name: string) =>
    (await terminal.waitFor(new RegExp(`export ${name}=(.*)\n`)))[1] ?? "";
  return { terminal, appId, hash, osImage, readVariable };
}

/** Moves the app's program to another CVM, where it must find all its keys. @returns the former CVM, which still runs */
async function moveApp(cvm: Cvm): Promise<Cvm> {
  const url = await cvm.readVariable("ETCD_ENDPOINT");
  const former = await stopApp();
  app = { cvm, shop: await startShop(url) };
  const { foundOrders, written } = former.shop;
  expect(app.shop.foundOrders).toEqual([...foundOrders, ...written].toSorted());
  return former.cvm;
}

async function stopApp() {
  if (app === null) throw new Error("no app is running");
  const running = app;
  await running.shop.expectUndisturbed();
  app = null;
  await running.shop.stop();
  return running;
}

/** Every further `connect` would verify the members after each hop of the clock, so the operator's is stopped. */
async function play(act: (scene: Scene) => Promise<void>): Promise<void> {
  await startApp();
  if (app === null) throw new Error("no app is running");
  const scene = await openScene(clone, reader, app);
  await reader.stopServer(connectBlock);
  // The certificate may be 20 minutes old, so the first hop must be a short one.
  await scene.passHours(0.5);
  await act(scene).finally(scene.heal);
}

/** For a step in which the app loses its watch and its lock. Its sidecar keeps running. */
async function restartProgram(): Promise<void> {
  if (app === null) throw new Error("no app is running");
  const { cvm, shop } = app;
  await shop.abandon();
  app = { cvm, shop: await startShop(await cvm.readVariable("ETCD_ENDPOINT")) };
  const found = new Set(app.shop.foundOrders);
  expect([...shop.foundOrders, ...shop.written].filter((key) => !found.has(key))).toEqual([]);
}

function etcdctlAsRoot(command: string, folder = "deployment", port = 2379): Promise<string> {
  const options = `--endpoints 127.0.0.1:${port} --dial-timeout 60s --command-timeout 60s`;
  return run(`etcdctl ${options} --user="root:$(cat ${folder}/root-password)" ${command}`);
}

function readColor(folder?: string, port?: number): Promise<string> {
  return etcdctlAsRoot("get color --print-value-only", folder, port);
}

function verify(options = ""): Promise<string> {
  return run(`npx dstack-cluster verify "$CONTRACT" --rpc "$ETH_RPC_URL" ${options}`);
}

function runAlarm(options = ""): Promise<string> {
  return run(`${findBlock("security/verify", "--min-delay")} ${options}`);
}

function verifyStrictly(options = ""): Promise<string> {
  return run(`${findBlock("build/sidecar", "--min-delay")} ${options}`);
}

async function listVerifiedMembers(): Promise<readonly string[]> {
  return [...new Set((await verify()).match(/\bnode\d+/g))].toSorted();
}

function readComposeHash(): Promise<string> {
  return run("jq -r '.composeHashes[-1]' deployment/deployment.json");
}

/** @returns what `act` returns, after checking how many calls the multisig had to send for it */
async function expectCalls<Result>(count: number, act: () => Promise<Result>): Promise<Result> {
  const before = reader.multisigCalls.length;
  const result = await act();
  expect(reader.multisigCalls.length - before).toBe(count);
  return result;
}

beforeAll(async () => {
  const ports = [2379, 2479, 2579, 3001, 3002, 9090, 9379].map((port) => ({
    port,
    purpose: "a guide",
  }));
  await requireFreePorts(ports, "stop the programs that use them");
  prepareClone(clone, prepareClock(clone));
  mkdirSync(join(clone, "deployment"));
  for (const name of realFiles) writeFileSync(join(clone, "deployment", name), "real");
  rehearsal = await reader.startRehearsal();
}, stepMsMax);
afterAll(async () => {
  try {
    await app?.shop.stop();
  } finally {
    await reader.closeAll();
  }
});

const deploy = step("phala.md deploys three members on two machines", async () => {
  const output = await follow("deploy/phala");
  expect(output).toContain("2 for 3 members");
  expect(output).toMatch(/\{"value":1,.*"role":"(leader|follower)"/s);
  const [printedCurl] = await rehearsal.waitFor(/curl .*increment/);
  expect(await reader.openOutside(`${printedCurl}`).ended).toContain('{"value":2,');
  expect(await listVerifiedMembers()).toEqual(["node1", "node2", "node3"]);
  await etcdctlAsRoot("put color blue");
  expect(await readColor()).toBe("blue");
});

step("monitoring.md has Prometheus scrape every member, and evaluate the alerts", async () => {
  await follow("operate/monitoring");
  await expect
    .poll(() => paste("operate/monitoring", "v1/targets"), slowly)
    .toMatch(/^(?:up \S+\n?){3}$/);
  await expect
    .poll(() => paste("operate/monitoring", "v1/alerts"), slowly)
    .toContain("NeverBackedUp");
  await Promise.all(["prometheus", "--metrics"].map(reader.stopServer));
});

// Before the app starts, because only a standby can restore a backup with private state.
step("migrate.md restores a backup under a new contract", async () => {
  await deploy();
  await paste("operate/backup", "backup today.backup");
  await follow("operate/migrate", 3);
  expect(await readColor("next", 2479)).toBe("blue");
  await reader.stopServer("--port 2479");
  const listCvms = "jq -r '.hosting.members[].cvm' next/deployment.json";
  await run(`rm today.backup && ${listCvms} | xargs -n 1 sh deployment/delete-cvm.sh`);
});

const handOver = step("timelock.md makes the cluster pass the strict check", async () => {
  await deploy();
  await expect(verifyStrictly()).rejects.toThrow("can allow any code without delay");
  // The year waits for a dozen delays.
  expect(await run('echo "$DELAY"')).toBe("10s");
  variables.set("DELAY", "3s");
  await expectCalls(1, () => follow("deploy/timelock", 1));
  expect(await verifyStrictly()).toContain("TimelockController");
});

const startApp = step("sidecar.md gives the app its first key", async () => {
  await handOver();
  // The app has its own account with the providers, which can fail by itself.
  const ownUrls = (await run('echo "$RPC_URLS"')).split(",").map((url) => new URL(url).origin);
  await run(findBlock("build/sidecar", "cat > shop.yaml"));
  await run(`sed -i.old "s|$RPC_URLS|${ownUrls.join()}|; s|…|${"0".repeat(64)}|" shop.yaml`);
  expect(await run("cat shop.yaml")).toContain(`--rpc=${ownUrls.join()}\n`);
  const cvm = await bootApp();
  await cvm.terminal.waitFor(new RegExp(`workload ${cvm.appId} --role private`));
  variables.set("APP_ID", cvm.appId);
  await expectCalls(1, () => paste("build/sidecar", "--role private"));
  app = { cvm, shop: await startShop(await cvm.readVariable("ETCD_ENDPOINT")) };
  expect(await etcdctlAsRoot('get "" --prefix --keys-only')).not.toContain("till");
});

step("anchored-calls.md refuses an old file, survives a kill, and fences a clone", async () => {
  await startApp();
  await followSqliteGuide(reader);
});

const backUp = step("backup.md changes settings, and fills the bucket", async () => {
  await startApp();
  const before = await readComposeHash();
  await expectCalls(2, () => follow("operate/backup"));
  expect(await readComposeHash()).not.toBe(before);

  const readStatus = async () => JSON.parse(await paste("operate/backup", "/status"));
  await expect.poll(readStatus, slowly).toMatchObject({ failure: null });
  const signing = `--aws-sigv4 "aws:amz:$S3_REGION:s3" --user "$BACKUP_S3_CREDENTIALS"`;
  const curl = `curl -fsS ${signing} -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD'`;
  const findObject = async () =>
    /<Key>(.*?)</.exec(await run(`${curl} "$S3_ENDPOINT/backups"`))?.[1];
  await expect.poll(findObject, slowly).toMatch(/\.backup\.age$/);
  await run(`${curl} -o scheduled.backup "$S3_ENDPOINT/backups/${await findObject()}"`);
  await run(
    "npx dstack-cluster backup --check scheduled.backup -i spare-backup-key.txt --roster members.json",
  );
});

step("the alarm fails until an operation is acknowledged or cancelled", async () => {
  await startApp();
  const other = `${"a".repeat(40)}/${"b".repeat(64)}`;
  await reader.scheduleOnly(`npx dstack-cluster workload ${other} --role private ${asOwner}`);
  const alarm = await runAlarm().then(() => "It has passed.", String);
  expect(alarm).toContain("a".repeat(40));
  const [, id] = /cancel\((0x\w+)\)/.exec(alarm) ?? [];
  await runAlarm(`--acknowledge ${id}`);
  const timelock = await run(`npx cast call "$CONTRACT" 'owner()(address)'`);
  await run(`npx cast send --unlocked --from "$MULTISIG" ${timelock} 'cancel(bytes32)' ${id}`);
  expect(await runAlarm()).not.toContain(id);
});

step("routine-tasks.md replaces node2, whose host is dead, without a delay", async () => {
  await startApp();
  const readWallet = (name: string) => run(`jq -er .members.${name} deployment/deployment.json`);
  const former = await readWallet("node2");
  const readHosting = (field: string) =>
    run(`jq -er .hosting.members.node2.${field} deployment/deployment.json`);
  const deadCvm = await readHosting("cvm");
  await run(`sh deployment/break-cloud.sh ${await readHosting("machine")}`);
  const [check = "", ...blocks] = readBlocks("operate/routine-tasks", "Replace a member").pasted;
  await expect(run(check)).rejects.toThrow("node2");
  await expectCalls(0, async () => {
    for (const block of blocks) await run(block);
  });
  await run(`sh deployment/delete-cvm.sh ${deadCvm}`);
  const report = await verifyStrictly();
  expect(report).toContain(await readWallet("node4"));
  expect(report).not.toContain(former);
  // A dead member's connections are cut. With a write, a watch and a lease in flight, that opens the client's circuit breaker.
  for (const failure of app?.shop.takeFailedWrites() ?? [])
    expect(failure).toMatch(/UNAVAILABLE|circuit breaker/);
  expect(await readColor()).toBe("blue");
});

step("upgrade.md moves every member to a new compose hash, and keeps the data", async () => {
  await startApp();
  const before = await readComposeHash();
  const output = await expectCalls(2, () => follow("operate/upgrade"));
  expect(output).toContain(`no longer allow the compose hash ${before}`);
  const after = await readComposeHash();
  expect(after).not.toBe(before);
  expect(await verifyStrictly(`--compose-hash ${after}`)).toContain(await run('echo "$RELEASE"'));
  expect(await readColor()).toBe("blue");
});

step("sidecar.md releases a version without the owner, and ends the old one", async () => {
  await startApp();
  await run("echo '# The next version.' >> shop.yaml");
  const next = await bootApp();
  const old = await moveApp(next);
  expect(next.hash).not.toBe(old.hash);
  variables.set("OLD_HASH", old.hash);
  expect(await paste("build/sidecar", "removeComposeHash")).toMatch(/^true\n/);

  const user = `${old.appId}/${old.hash}`;
  await etcdctlAsRoot(`user add ${user} --no-password`);
  await etcdctlAsRoot(`user grant-role ${user} root`);
  const agent = await old.readVariable("DSTACK_SIMULATOR_ENDPOINT");
  async function signInAgain(): Promise<string> {
    const options = `--rpc "$RPC_URLS" --attest --agent ${agent} --port ${await freePort()}`;
    const sidecar = reader.open(`npx dstack-cluster connect "$CONTRACT" ${options}`);
    const [outcome] = await sidecar.waitFor(/does not allow this compose hash|forwards to/);
    await sidecar.pressCtrlC();
    return outcome;
  }
  // The members need a moment to read the block with the removal.
  await expect.poll(signInAgain, slowly).toBe("does not allow this compose hash");
  await old.terminal.pressCtrlC();
});

step("routine-tasks.md moves the members to a new OS image, and later the app", async () => {
  await startApp();
  await expectCalls(1, () => paste("operate/routine-tasks", "--move-to-os-image"));
  const osImage = await run('echo "$NEW_HASH"');
  expect(await verifyStrictly(`--os-image ${osImage}`)).toMatch(
    new RegExp(`${osImage} on node\\d, node\\d, node\\d`),
  );
  const diagnoses = await run("npx dstack-cluster doctor");
  for (const check of ["offered image", "room to recover"])
    expect(diagnoses).toMatch(new RegExp(`^ok +${check} `, "m"));
  // The running sidecar has a certificate, so only a restart shows that the old image can still sign in.
  variables.set("OLD_IMAGE", app?.cvm.osImage ?? "");
  for (const image of ["$OLD_IMAGE", "$NEW_HASH"]) {
    const next = await bootApp(`--os-image "${image}"`);
    const former = await moveApp(next);
    expect(next.hash).toBe(former.hash);
    await former.terminal.pressCtrlC();
  }
  const removal = `${findBlock("operate/routine-tasks", "--remove-os-image")} 2>&1`;
  expect(await expectCalls(1, () => run(removal))).not.toContain("warning: pending");
});

step("one operation clears all obstacles that another app's sidecar names", async () => {
  await handOver();
  // The sidecar offers to allow only the known production image, which the members have left if the step above has run.
  const image = variables.get("OLD_IMAGE");
  const imageOption = image === undefined ? "" : `--os-image ${image}`;
  const other = reader.open(
    `npx dstack-cluster app other --namespace --machine prod3 ${imageOption} -- etcdctl put a b`,
  );
  const [command] = await other.waitFor(/dstack-cluster workload .*(?=\n)/);
  expect(command).toMatch(
    new RegExp(`--role private --device \\w+ ${imageOption && "--os-image "}`),
  );
  await expectCalls(1, () => run(`npx ${command}`));
  expect(await other.ended).toBe("OK\n");
});

step("deploy warns that it changes no CVM only if --phala is left out", async () => {
  const prune = "command npx dstack-cluster deploy --account operator --prune 2>&1";
  expect(await run(prune)).toContain("updates no CVM: add --phala");
  expect(await run(`${prune} --phala`)).not.toContain("updates no CVM");
});

step("outage: the members lack two providers for 70 hours, and a follower restarts", () =>
  play(loseMembersProviders),
);

step("outage: the sidecar lacks its providers for 70 hours", () => play(loseSidecarsProviders));

step("outage: the endpoints are stuck for 70 hours", () => play(stickEndpoints));

step("outage: the PCCS is down for 70 hours, and a leader without the chain hands over", () =>
  play(losePccs),
);

step("outage: past the grace the app is refused with the reason, and it returns", async () => {
  await play(outlastGrace);
  await restartProgram();
});

step("revocation: a grant ends as soon as the members have read its removal", async () => {
  await play(removeGrant);
  await restartProgram();
});

step("revocation: a removed version loses its access within an hour", async () => {
  await play(removeVersion);
  await restartProgram();
});

step("recover.md needs one delay after all hosts died and the image was delisted", async () => {
  await backUp();
  await reader.startServer(connectBlock);
  const before = await readComposeHash();
  // The first backup may be older than the OS image that the app runs now, and so lack its measurements.
  await run("rm today.backup");
  await paste("operate/backup", "backup today.backup");
  // A recovery ends the app's watch and lease. Its sidecar keeps running.
  const { cvm } = await stopApp();
  const [, osImage = ""] =
    /NEW_HASH=(\w+)/.exec(await paste("operate/recover", "break-cloud")) ?? [];
  variables.set("NEW_HASH", osImage).set("BACKUP", "today.backup");
  await expectCalls(1, async () => {
    await expect(paste("operate/recover", "--recover")).rejects.toThrow("--move-to-os-image");
    await paste("operate/recover", "--move-to-os-image");
  });
  // The app's image stays allowed, and may also be newer than this release.
  const images = `--os-image ${osImage} --os-image ${cvm.osImage}`;
  const report = await verifyStrictly(`--compose-hash ${before} ${images}`);
  expect(report).toMatch(/recovery 1/i);
  expect(report).toContain(`${osImage} on node`);
  expect(await readColor()).toBe("blue");
  const read = `etcdctl --endpoints ${await cvm.readVariable("ETCD_ENDPOINT")} get orders/1`;
  await expect.poll(() => run(read), slowly).toBe("orders/1\n1");

  // The same file also signs in anew, from the delisted image.
  const restarted = await bootApp(`--os-image ${cvm.osImage}`);
  expect(restarted.hash).toBe(cvm.hash);
  const url = await restarted.readVariable("ETCD_ENDPOINT");
  // The backup has the app's lock, until its lease expires.
  await expect.poll(() => run(`etcdctl --endpoints ${url} get till`), slowly).toBe("");
  app = { cvm: restarted, shop: await startShop(url) };
  expect(app.shop.foundOrders).toContain("orders/1");
});

step("recover.md loses no acknowledged write with the fuller machine", async () => {
  await startApp();
  // The folder may still list former members' CVMs, which count against the account's limit.
  const selectCvms = (filter: string) =>
    `.members as $all | .hosting.members | to_entries | map(select($all[.key] | ${filter}))`;
  const listFormer = `jq -r '${selectCvms("not")} | .[].value.cvm' deployment/deployment.json`;
  await run(`for cvm in $(${listFormer}); do sh deployment/delete-cvm.sh "$cvm"; done`);
  const members = `${selectCvms(".")} | group_by(.value.machine) | sort_by(length)`;
  const fields = '[.[0][0].key, .[1][0].key, .[1][0].value.machine] | join(" ")';
  const placement = await run(`jq -r '${members} | ${fields}' deployment/deployment.json`);
  const [remaining, leader, fullerMachine] = placement.split(" ");
  const fault = (words: string) => run(`npx dstack-cluster fault ${words}`);
  const diagnose = () => run("npx dstack-cluster doctor || true");
  await fault(`handover ${leader} || true`);
  await fault(`pause ${remaining}`);
  expect(await diagnose()).toContain(`writes are stored only on the machine of ${leader}`);
  await fault(`resume ${remaining}`);
  await fault(`slow ${remaining} 200`);
  await expect.poll(diagnose, slowly).not.toContain("writes are stored only");
  // The app's connection was cut if it led to the paused member.
  const { shop } = app ?? expect.unreachable();
  await expect.poll(() => shop.written.length).toBeGreaterThan(shop.written.length);
  for (const failure of shop.takeFailedWrites())
    expect(failure).toMatch(/UNAVAILABLE|circuit breaker/);
  await shop.expectUndisturbed();

  await run(`sh deployment/break-cloud.sh ${fullerMachine}`);
  const [verification = "", ...backup] = findBlock("operate/recover", "--last-signed").split("\n");
  const [survivor = ""] = /--url '.+' --pin '.+'/.exec(await run(`${verification} || true`)) ?? [];
  await run(backup.join("\n").replace(/--url .*/, survivor));
  variables.set("BACKUP", "rescue.backup");
  await expectCalls(1, () => paste("operate/recover", "--recover"));
  const read = `etcdctl --endpoints ${await app?.cvm.readVariable("ETCD_ENDPOINT")} get orders/1`;
  await expect.poll(() => run(read), slowly).toBe("orders/1\n1");
  await restartProgram();
});

step("a terminal that has not entered the workspace does not trust the simulator", async () => {
  const command = `npx dstack-cluster verify ${await run('echo "$CONTRACT"')} --rpc "$ETH_RPC_URL"`;
  // With Intel's root, it would otherwise ask Intel for collateral.
  const pccs = await run("jq -r .values.PCCS_URL deployment/deployment.json");
  const { ended } = reader.openOutside(
    `. deployment/rehearsal/rehearsal.sh\n${command} --pccs ${pccs}`,
  );
  await expect(ended).rejects.toThrow("--root FILE");
});

step("the real deployment and the real keystore stay as they were", async () => {
  await expect(run("cd ../.. && npx dstack-cluster doctor")).rejects.toThrow(
    "has left its workspace",
  );
  await run(
    `command npx cast wallet import operator --private-key ${"12".repeat(32)} --unsafe-password x`,
  );
  expect(existsSync(join(clone, ".foundry/keystores"))).toBe(false);
  const folder = join(clone, "deployment");
  const names = readdirSync(folder).filter((name) => !name.startsWith("rehearsal"));
  expect(names).toEqual(realFiles);
  for (const name of names) expect(readFileSync(join(folder, name), "utf8")).toBe("real");
});

step("Ctrl-C ends the rehearsal, and its terminals then refuse commands", async () => {
  if (app !== null) await stopApp();
  await rehearsal.pressCtrlC();
  await expect(verify()).rejects.toThrow("rehearsal has ended");
  for (const url of ["$ETH_RPC_URL", "$S3_ENDPOINT"])
    await expect(run(`curl -s "${url}"`)).rejects.toThrow("exited with 7");
});
