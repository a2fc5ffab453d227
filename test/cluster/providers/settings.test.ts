/** `deploy --phala` with settings that would harm a running cluster, or would have no effect. */
import assert from "node:assert";
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { readSecret } from "../../../scripts/operations/provision/defaults.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { createOperator } from "./operator.ts";

const secret = "made-up-secret-of-some-length";

test("deploy refuses all such settings in one run, and a checkout restarts nobody", {
  timeout: 600_000,
}, async ({ onTestFinished }) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  const { dir, cvms, call, countTransactions, ...operator } = await createOperator();
  const deploy = (...more: string[]) =>
    operator.deploy("--members", "1", "--share-machines", ...more);
  vi.stubEnv("BACKUP_S3_CREDENTIALS", `id:${secret}`);
  const first = await deploy("BACKUP_S3_URL=s3://backups/a", `BACKUP_S3_ENDPOINT=${operator.rpc}`);
  expect(first.code, first.stderr).toBe(0);
  const [cvm] = cvms.all;
  assert(cvm !== undefined);
  const before = [cvm.bootCount, await countTransactions()];
  const checkOut = () => {
    for (const name of readdirSync(dir)) if (name.endsWith(".env")) rmSync(join(dir, name));
  };
  checkOut();
  expect(readFileSync(join(dir, "node1.booted.json"), "utf8")).not.toContain(secret);
  expect(await deploy()).toMatchObject({ code: 0 });
  expect(await deploy("--dry-run", "ROOT_PASSWORD=none")).toMatchObject({ code: 0 });

  const login = await call(cvm, "/v3/auth/authenticate", {
    name: "root",
    password: readSecret(dir, "root-password"),
  });
  const { token: authorization } = JSON.parse(await login.text());
  await call(cvm, "/v3/auth/user/changepw", { name: "root", password: secret }, { authorization });
  checkOut();
  vi.stubEnv("BACKUP_S3_CREDENTIALS", "");
  writeFileSync(join(dir, "node1.env"), "BACKUP_KEEP=3\n");
  const { stderr } = await deploy(
    "ROOT_PASSWORD=none",
    "NODE_MEMORY_LIMIT=8g",
    "STORE_MEMORY_QUOTA=1500MiB",
  );
  for (const problem of [
    "node1 has BACKUP_S3_CREDENTIALS",
    "the new ROOT_PASSWORD would have no effect",
    "BACKUP_KEEP: no node gets it from this file",
    "STORE_MEMORY_QUOTA: expected at most",
    "NODE_MEMORY_LIMIT needs 9 GB of memory",
  ])
    expect.soft(stderr).toContain(problem);
  expect([cvm.bootCount, await countTransactions()]).toEqual(before);

  const { PCCS_URL } = operator.values;
  Object.assign(operator.values, { PCCS_URL: operator.rpc });
  expect((await deploy()).stderr).toContain("error: PCCS_URL: ");
  Object.assign(operator.values, { PCCS_URL });

  checkOut();
  expect(await deploy("--unset", "BACKUP_S3_CREDENTIALS")).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("node1 restarts"),
  });

  const oldCopy = join(temporaryFolder(), "deployment");
  cpSync(dir, oldCopy, { recursive: true });
  expect(await deploy("BACKUP_KEEP=9", "--unset", "BACKUP_S3_CREDENTIALS")).toMatchObject({
    code: 0,
  });
  expect((await deploy("--dir", oldCopy)).stderr).toContain("this folder has never deployed");
});
