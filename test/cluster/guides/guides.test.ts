/**
 * A reader starts a rehearsal, and pastes the shell blocks of the guides as they are printed. The tests run in order, on
 * one cluster. They use the guides' own ports.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { requireFreePorts } from "../../../scripts/clusterAccess/ports.ts";
import { sharedFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { type Guide, readBlocks } from "./blocks.ts";
import { openTerminal, prepareClone, type Terminal } from "./terminals.ts";

const hasPrograms = ["age-keygen", "curl", "etcdctl", "jq", "minio", "prometheus"].every(
  (program) => spawnSync(program, ["--help"]).error === undefined,
);
const guideMsMax = 900_000;
const slowly = { timeout: 3 * patienceMs, interval: 2_000 };
const [startBlock = "", enterBlock = ""] = readBlocks("dstack").pasted;
const realFiles = ["backup-key.txt", "deployment.json", "root-password"];

const clone = sharedFolder();
const terminals: Terminal[] = [];
/** The terminals of the blocks that run until Ctrl-C. */
const servers = new Map<string, Terminal>();

function open(commands: string): Terminal {
  const terminal = openTerminal(clone, commands);
  terminals.push(terminal);
  return terminal;
}

/** Runs commands in a terminal that has entered the rehearsal. */
async function run(commands: string): Promise<string> {
  return (await open(`${enterBlock}\n${commands}`).ended).trim();
}

/** @returns what the blocks have printed */
async function follow(guide: Guide, blockCount?: number): Promise<string> {
  const { pasted, skipped } = readBlocks(guide);
  for (const [, name] of skipped.join("\n").matchAll(/^(?:export )?(\w+)=/gm))
    expect(await run(`echo "$${name}"`), name).not.toBe("");
  const outputs: string[] = [];
  for (const block of pasted.slice(0, blockCount)) {
    if (block === enterBlock || servers.has(block)) continue;
    if (block.endsWith("# runs until Ctrl-C")) {
      const server = open(`${enterBlock}\n${block}`);
      servers.set(block, server);
      await server.waitFor(/Press Ctrl-C to stop|ready to receive web requests/);
    } else outputs.push(await run(block));
  }
  return outputs.join("\n");
}

/** Pastes a block again, as a reader does who waits for its output to change. */
function repeat(guide: Guide, text: string): Promise<string> {
  const block = readBlocks(guide).pasted.find((each) => each.includes(text));
  if (block === undefined) throw new Error(`${guide}.md has no block with ${text}`);
  return run(block);
}

function readColor(folder = "deployment", port = 2379): Promise<string> {
  const options = `--endpoints 127.0.0.1:${port} --dial-timeout 60s --command-timeout 60s`;
  return run(
    `etcdctl ${options} --user="root:$(cat ${folder}/root-password)" get color --print-value-only`,
  );
}

function verify(options = ""): Promise<string> {
  return run(`npx dstack-cluster verify "$CONTRACT" --rpc "$ETH_RPC_URL" ${options}`);
}

async function listVerifiedMembers(): Promise<readonly string[]> {
  return [...new Set((await verify()).match(/\bnode\d+/g))].toSorted();
}

function readComposeHash(): Promise<string> {
  return run("jq -r '.composeHashes[-1]' deployment/deployment.json");
}

describe.skipIf(!hasPrograms)("in a rehearsal", { timeout: guideMsMax }, () => {
  beforeAll(async () => {
    const ports = [2379, 2479, 9090, 9379].map((port) => ({ port, purpose: "a guide" }));
    await requireFreePorts(ports, "stop the programs that use them");
    prepareClone(clone);
    mkdirSync(join(clone, "deployment"));
    for (const name of realFiles) writeFileSync(join(clone, "deployment", name), "real");
    const rehearsal = open(startBlock);
    servers.set(startBlock, rehearsal);
    await rehearsal.waitFor(/enter\.sh/);
  });
  afterAll(() => Promise.all(terminals.map((terminal) => terminal.pressCtrlC())));

  test("dstack.md deploys five verified members, and writes a key", async () => {
    await follow("dstack");
    expect(await listVerifiedMembers()).toEqual(["node1", "node2", "node3", "node4", "node5"]);
    expect(await readColor()).toBe("blue");
  });

  test("monitoring.md has Prometheus scrape every member, and evaluate the alerts", async () => {
    await follow("monitoring");
    await expect
      .poll(() => repeat("monitoring", "v1/targets"), slowly)
      .toMatch(/^(?:up \S+\n?){5}$/);
    await expect.poll(() => repeat("monitoring", "v1/alerts"), slowly).toContain("NeverBackedUp");
  });

  test("backup.md fills the bucket, and checks a backup", async () => {
    await follow("backup");

    const readStatus = async () => JSON.parse(await repeat("backup", "/status"));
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

  test("the reference restores that backup under a new contract", async () => {
    await follow("reference/standby", 3);
    expect(await readColor("next", 2479)).toBe("blue");
  });

  test("replace-a-member.md puts node6 in the place of node2, and keeps the data", async () => {
    expect(await follow("replace-a-member")).toContain("take back token 2");
    expect(await listVerifiedMembers()).toEqual(["node1", "node3", "node4", "node5", "node6"]);
    expect(await readColor()).toBe("blue");
  });

  test("upgrade.md moves every member to a new compose hash, and keeps the data", async () => {
    const before = await readComposeHash();
    expect(await follow("upgrade")).toContain(`no longer allow the compose hash ${before}`);
    const after = await readComposeHash();
    expect(after).not.toBe(before);
    expect(await verify(`--compose-hash ${after}`)).toContain(await run('echo "$RELEASE"'));
    expect(await readColor()).toBe("blue");
  });

  test("deploy warns that it changes no CVM only if --phala is left out", async () => {
    const deploy = "npx dstack-cluster deploy --account operator --prune 2>&1";
    expect(await run(deploy)).toContain("updates no CVM: add --phala");
    expect(await run(`${deploy} --phala`)).not.toContain("updates no CVM");
  });

  test("recover.md brings the data back after all machines are lost", async () => {
    const before = await readComposeHash();
    await repeat("recover", "lose-machines");
    await repeat("recover", "--recover today.backup");
    expect(await verify(`--compose-hash ${before}`)).toMatch(/recovery 1/i);
    expect(await readColor()).toBe("blue");
  });

  test("a terminal that has not entered the workspace does not trust the simulator", async () => {
    const command = `npx dstack-cluster verify ${await run('echo "$CONTRACT"')} --rpc "$ETH_RPC_URL"`;
    // With Intel's root, it would otherwise ask Intel for collateral.
    const pccs = await run("jq -r .values.PCCS_URL deployment/deployment.json");
    const { ended } = open(`. deployment/rehearsal/rehearsal.sh\n${command} --pccs ${pccs}`);
    await expect(ended).rejects.toThrow("--root FILE");
  });

  test("the real deployment and the real keystore stay as they were", async () => {
    await expect(run("cd ../.. && npx dstack-cluster doctor")).rejects.toThrow(
      "has left its workspace",
    );
    await run(
      `npx cast wallet import operator --private-key ${"12".repeat(32)} --unsafe-password x`,
    );
    expect(existsSync(join(clone, ".foundry/keystores"))).toBe(false);
    const folder = join(clone, "deployment");
    const names = readdirSync(folder).filter((name) => !name.startsWith("rehearsal"));
    expect(names).toEqual(realFiles);
    for (const name of names) expect(readFileSync(join(folder, name), "utf8")).toBe("real");
  });

  test("Ctrl-C ends the rehearsal, and its terminals then refuse commands", async () => {
    await servers.get(startBlock)?.pressCtrlC();
    await expect(verify()).rejects.toThrow("rehearsal has ended");
    for (const url of ["$ETH_RPC_URL", "$S3_ENDPOINT"])
      await expect(run(`curl -s "${url}"`)).rejects.toThrow("exited with 7");
  });
});
