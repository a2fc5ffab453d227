/** Nodes in simulated CVMs that cannot start, or keep exiting. */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { patienceMs } from "../../support/patience.ts";
import { createOperator } from "./operator.ts";

const secret = "planted-rpc-key-4711";

/** Returns the value with which nodes run this code when they load their services. */
function writeService(code: string): string {
  const file = join(temporaryFolder(), "service.mjs");
  const safe = JSON.stringify(resolve("test/cluster/programs/safe.ts"));
  writeFileSync(file, `export * from ${safe};\n${code}\n`);
  return `SERVICES=${file}`;
}

async function setUp() {
  const operator = await createOperator(0, { RPC_KEYS: secret });
  const { dir, root, rpc, environment } = operator;
  Object.assign(operator.values, { RPC_URLS: `${rpc}/?key={key}` });
  return {
    ...operator,
    doctor: () => tryInProcess(["doctor", "--dir", dir], environment),
    logs: (ETCDCTL_PASSWORD = "") =>
      tryInProcess(["logs", "node1", "--dir", dir, "--root", root, "--timeout", "60"], {
        ...environment,
        ETCDCTL_PASSWORD,
      }),
  };
}

test("new members that cannot start show their reason, and a corrected deploy starts them", async () => {
  const { deploy, doctor, logs } = await setUp();
  const reason = "cannot be loaded: refused [redacted]";
  const failed = await deploy(writeService('throw new Error("refused " + process.env.RPC_KEYS);'));
  expect(failed.stderr).toContain(reason);
  expect(failed.code).toBe(1);
  await expect.poll(async () => (await doctor()).stdout, { timeout: patienceMs }).toContain(reason);
  expect(await logs()).toMatchObject({ code: 0, stdout: expect.stringContaining(reason) });

  const corrected = await deploy("SERVICES=");
  expect(corrected.code, corrected.stderr).toBe(0);
  const { stdout } = await logs();
  expect(stdout).toMatch(/cannot be loaded.*registered with the contract/s);
  expect(stdout).not.toContain(secret);
}, 300_000);

test("a member that keeps being killed stops an upgrade, and takes only root's new password", async () => {
  const { deploy, logs, call, cvms, dir, rpc, values, countTransactions } = await setUp();
  const deployed = await deploy("--members", "1");
  expect(deployed.code, deployed.stderr).toBe(0);
  expect(await deploy("--dry-run", "ROOT_PASSWORD=none")).toMatchObject({ code: 0 });
  const password = readFileSync(join(dir, "root-password"), "utf8").trim();
  for (const cvm of cvms.all) {
    const login = await call(cvm, "/v3/auth/authenticate", { name: "root", password });
    const { token: authorization } = JSON.parse(await login.text());
    await call(cvm, "/v3/auth/user/changepw", { name: "root", password: "new" }, { authorization });
  }
  expect(await logs("new")).toMatchObject({ code: 0 });

  const observe = async () => [cvms.all[0]?.bootCount, await countTransactions()];
  const before = await observe();
  expect((await deploy("ROOT_PASSWORD=none")).stderr).toContain("would have no effect");
  expect(await observe()).toEqual(before);

  const { PCCS_URL } = values;
  Object.assign(values, { PCCS_URL: rpc });
  const { stderr } = await deploy("ROOT_PASSWORD=none");
  expect(stderr).toMatch(/^error: the new ROOT_PASSWORD would have no effect/m);
  expect(stderr).toContain("error: PCCS_URL: ");
  Object.assign(values, { PCCS_URL });

  const failed = await deploy(writeService('process.kill(process.pid, "SIGKILL");'));
  expect(failed.stderr).toMatch(/node1: its node has exited \d+ times in a row: it was killed/);
  expect((await logs()).stderr).toContain("authentication failed");
  expect((await logs("new")).stdout).toMatch(/asked to stop.*the previous process has failed/s);

  // A node does start without the credentials for its bucket.
  const bucket = ["BACKUP_S3_URL=s3://backups/a", `BACKUP_S3_ENDPOINT=${rpc}`];
  const corrected = await deploy("SERVICES=", ...bucket, "--unset", "BACKUP_S3_CREDENTIALS");
  expect(corrected.code, corrected.stderr).toBe(0);
}, 300_000);
