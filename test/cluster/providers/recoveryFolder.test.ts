/** `deploy --recover` on a host of your own, with real backups. The bed of `deploy` has the other cases. */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import { expect, test, vi } from "vitest";
import { fileNames, readDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { expectExit } from "../../support/expectExit.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { createOperator, type Operator } from "./operator.ts";
import { createOwner } from "./owner.ts";

async function expectRefusals({ deploy, dir, cvms, countTransactions }: Operator, file: string) {
  const observe = async () => [
    await countTransactions(),
    cvms.all.length,
    await readDeployment(dir),
  ];
  const before = await observe();
  const folder = temporaryFolder();
  const [damaged, key, none] = [join(folder, "damaged"), join(folder, "key"), join(folder, "none")];
  writeFileSync(damaged, readFileSync(file).subarray(0, -20));
  writeFileSync(key, await generateIdentity());
  expectExit(await deploy("--recover", damaged), 1, "is damaged");
  expectExit(await deploy("--recover", file, "-i", key), 2, "no key in");
  expectExit(await deploy("--recover", file, "--dir", none), 2, "has no deployed cluster");
  expect(existsSync(join(none, fileNames.deployment))).toBe(false);
  expectExit(await deploy("--recover", file, "BACKUP_KEEP=3"), 1, "allows no new compose hash");
  expectExit(await deploy("--recover", file, "--dry-run"), 0, "the old cluster still serves");
  expect(await observe()).toEqual(before);
}

/** Makes the next backup differ from the last. */
async function writeKey({ call, cvms }: Operator, password: string): Promise<void> {
  const cvm = cvms.all[0] ?? expect.fail();
  const login = await call(cvm, "/v3/auth/authenticate", { name: "root", password });
  const { token: authorization } = JSON.parse(await login.text());
  const put = await call(
    cvm,
    "/v3/kv/put",
    { key: btoa("a"), value: btoa("b") },
    { authorization },
  );
  expect(put.status, await put.text()).toBe(200);
}

test("wrong files are refused, and a second recovery replaces an unfinished one, despite kills around its restore", async () => {
  const operator = await createOperator(1);
  const { cvms, dir, deploy, deployUntil, readGreeting, environment, record } = operator;
  // The new members need this secret, which only the old members' files have.
  Object.assign(operator.values, { RPC_URLS: `${operator.rpc}/?key={key}` });
  vi.stubEnv("RPC_KEYS", "an-api-key");
  expectExit(await deploy("--members", "1", "--share-machines"), 0);
  vi.unstubAllEnvs();
  const owner = await createOwner(operator);
  const earlier = await owner.takeBackup();
  await expectRefusals(operator, earlier);
  await writeKey(operator, owner.password);
  const file = await owner.takeBackup();
  await cvms.lose(cvms.all[0] ?? expect.fail());

  rmSync(join(dir, fileNames.rootPassword));
  await deployUntil("all memberships: done", "--recover", earlier);
  expect(await owner.countRecoveries()).toBe(1);
  const recover = ["--recover", file];
  await deployUntil("get the backup", ...recover);
  const signing = ["--dir", dir, "--record", record, "--unlocked", operator.operator, "--yes"];
  expectExit(await tryInProcess(["deploy", ...signing, "SUSPECT_AFTER_MS=3000"], environment), 0);
  await deployUntil("Restored", ...recover);
  expect(cvms.all.at(-1)?.appCompose).toBe(readFileSync(join(dir, fileNames.appCompose), "utf8"));
  expectExit(await deploy(...recover), 0);
  expect(cvms.all.map(({ name }) => name.split("-").at(-1))).toEqual(["node2", "node3"]);
  expect(await owner.countRecoveries()).toBe(2);

  await cvms.lose(cvms.all[0] ?? expect.fail());
  writeFileSync(join(dir, fileNames.rootPassword), owner.password);
  await operator.recordRelease("1.1.0+core");
  expectExit(await deploy("--release", "1.1.0"), 0);
  expectExit(await deploy("--members", "2"), 0);
  expectExit(await deploy("--remove", "node3"), 0);
  expect(await readGreeting(cvms.all.at(-1) ?? expect.fail())).toBe("hello");
  expectExit(
    await tryInProcess(["doctor", "--dir", dir, "--record", record], environment),
    0,
    "node4",
  );
}, 600_000);
