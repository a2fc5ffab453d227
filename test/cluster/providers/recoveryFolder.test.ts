/** `deploy --recover` on a host of your own and by hand: wrong files, copies of the folder, and changes of mind. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import * as AbiFunction from "ox/AbiFunction";
import { expect, test, vi } from "vitest";
import { computeTimelockAddress } from "../../../scripts/contracts/governance.ts";
import { membershipReader } from "../../../scripts/contracts/membership.ts";
import { foundryProgram } from "../../../scripts/lib/foundry.ts";
import {
  fileNames,
  readDeployment,
  writeDeployment,
} from "../../../scripts/operations/deploy/deployment.ts";
import { fetchMemberState } from "../../../scripts/operations/provision/memberState.ts";
import { tryCli } from "../../support/commandLine.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { createOperator, type Operator } from "./operator.ts";
import {
  createOwner,
  expectExit,
  multisig,
  type Owner,
  patience,
  timelockOptions,
} from "./owner.ts";

const timeoutMs = 1_200_000;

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

test(
  "an old copy of the folder recovers the cluster, and is the only one that works afterwards",
  async () => {
    const operator = await createOperator(1);
    const { cvms, dir, deploy, deployUntil, readGreeting, environment, record } = operator;
    // The new members need this secret, which only the old members' files have.
    Object.assign(operator.values, { RPC_URLS: `${operator.rpc}/?key={key}` });
    vi.stubEnv("RPC_KEYS", "an-api-key");
    expectExit(await deploy("--members", "1", "--share-machines"), 0);
    vi.unstubAllEnvs();
    const owner = await createOwner(operator);
    const [earlier, newer] = [await owner.takeBackup(), owner.copyFolder()];
    await expectRefusals(operator, earlier);
    expectExit(await deploy("--dir", newer, "--members", "2"), 0);
    const file = await owner.takeBackup();
    await cvms.lose(cvms.all[0] ?? expect.fail());
    await expect
      .poll(async () => (await deploy("--recover", file, "--dry-run")).stderr, patience)
      .toContain("--last-signed");

    rmSync(join(dir, fileNames.rootPassword));
    await deployUntil("all memberships: done", "--recover", earlier, "--members", "1");
    expect(await owner.countRecoveries()).toBe(1);
    expectExit(await deploy(), 2, "recovery 1 is not finished");
    const lines = [
      "has the CVM",
      "can open",
      "memberships: done",
      ": done",
      "Admission",
      ": done",
      "get the backup",
    ];
    for (const line of lines) await deployUntil(line, "--recover", file);
    const signing = ["--dir", dir, "--record", record, "--unlocked", operator.operator, "--yes"];
    expectExit(await tryCli(["deploy", ...signing, "SUSPECT_AFTER_MS=3000"], environment), 0);
    await deployUntil("Restored", "--recover", file);
    expect(cvms.all.at(-1)?.appCompose).toBe(readFileSync(join(dir, fileNames.appCompose), "utf8"));
    expectExit(await deploy("--recover", file), 0);
    expect(cvms.all.map(({ name }) => name.split("-").at(-1))).toEqual(["node2", "node3", "node4"]);
    expectExit(await deploy("--recover", earlier), 2, "--recovery-number 3");
    expectExit(await deploy("--recover", file, "--dir", newer), 2, "an older copy");
    expectExit(await deploy("--dir", newer), 1, "this folder is from before it");
    expect(await owner.countRecoveries()).toBe(2);

    for (const cvm of cvms.all.slice(0, 2)) await cvms.lose(cvm);
    writeFileSync(join(dir, fileNames.rootPassword), owner.password);
    await operator.recordRelease("1.1.0+core");
    expectExit(await deploy("--release", "1.1.0"), 0);
    expectExit(await deploy("--members", "2"), 0);
    expectExit(await deploy("--remove", "node4", "--members", "2"), 0);
    expect(await readGreeting(cvms.all.at(-1) ?? expect.fail())).toBe("hello");
    const doctor = await tryCli(["doctor", "--dir", dir, "--record", record], environment);
    expectExit(doctor, 0, "node6");
  },
  timeoutMs,
);

test(
  "by hand, a declaration can be given up, changed, and scheduled again after its expiry",
  async () => {
    const operator = await createOperator(1);
    const { cvms, dir, environment, record, gatewayPort, readGreeting } = operator;
    const first = expectExit(await operator.deploy("--members", "1", ...timelockOptions), 0);
    const owner = await createOwner(operator);
    const { rpc, contract, schedule } = owner;
    const earlier = await owner.takeBackup();
    await schedule(first);
    const { hosting: _, ...byHand } = (await readDeployment(dir)) ?? expect.fail();
    await writeDeployment(dir, byHand);
    const args = [
      "deploy",
      "--dir",
      dir,
      "--record",
      record,
      "--unlocked",
      operator.operator,
      "--yes",
    ];
    const deploy = (...more: readonly string[]) => tryCli([...args, ...more], environment);
    expectExit(await deploy(), 0);
    const file = await owner.takeBackup();
    const lost = cvms.all[0] ?? expect.fail();
    await cvms.lose(lost);

    expectExit(await deploy("--recover", earlier), 1);
    expectExit(await deploy(), 2, "To give it up");
    renameSync(join(dir, fileNames.beforeRecovery), join(dir, fileNames.deployment));
    expectExit(await deploy(), 0, "No transactions are needed");
    await schedule(await deploy("--recover", earlier));
    const { stderr } = expectExit(await deploy("--recover", file), 1, "with another backup");
    const id = /cancel\((\w+)\)/.exec(stderr)?.[1] as `0x${string}`;
    const data = AbiFunction.encodeData(AbiFunction.from("function cancel(bytes32)"), [id]);
    await owner.send({ to: byHand.contracts.timelock, data });
    await schedule(await deploy("--recover", file));
    expectExit(await deploy("--recover", file), 0, "--member node2=", "dstack-cluster restore");

    const cvm = await cvms.create({ ...lost, name: "node2" });
    cvm.start();
    const fetchWallet = async () =>
      (await fetchMemberState(`https://${cvm.instanceId}-8080s.${cvm.domain}:${gatewayPort}`))
        .wallet;
    await expect.poll(fetchWallet, patience).not.toBeNull();
    expectExit(await deploy("--recover", file, "--member", `node2=${await fetchWallet()}`), 0);
    await expect
      .poll(async () => (await membershipReader(rpc, contract).membership()).mandate, patience)
      .toBeGreaterThan(0);
    const findAccess = async () =>
      /restore .* --url '(\S+)' --pin '(\S+)'/.exec((await operator.verify(contract)).stdout);
    await expect.poll(findAccess, patience).not.toBeNull();
    const [, url = "", pin = ""] = (await findAccess()) ?? [];
    const restore = [
      "restore",
      file,
      "-i",
      join(dir, fileNames.backupKey),
      "--url",
      url,
      "--pin",
      pin,
    ];
    expectExit(await tryCli(restore, environment), 0);
    expect(await readGreeting(cvm)).toBe("hello");
    expectExit(await deploy(), 0, "No transactions are needed");
    expectExit(await deploy("--recover", file), 0, "Nothing was changed");

    await cvms.lose(cvm);
    await schedule(await deploy("--recover", earlier));
    await rpc.call("evm_increaseTime", [30 * 86_400]);
    await rpc.call("evm_mine", []);
    await schedule(expectExit(await deploy("--recover", earlier), 1, "this is a new one"));
    expectExit(await deploy("--recover", earlier), 0);
    expect(await owner.countRecoveries()).toBe(2);
    await expectOtherOwners(operator, owner, deploy, file);
  },
  timeoutMs,
);

/** Impersonated accounts stand in for the timelock's handover and for the votes. */
async function expectOtherOwners(
  { dir, operator }: Operator,
  { rpc, contract, send, countRecoveries }: Owner,
  deploy: Operator["deploy"],
  file: string,
): Promise<void> {
  const reader = membershipReader(rpc, contract);
  async function call(from: string, words: string): Promise<void> {
    await rpc.call("anvil_impersonateAccount", [from]);
    await rpc.call("anvil_setBalance", [from, "0xde0b6b3a7640000"]);
    const output = execFileSync("sh", ["-c", `"$0" calldata ${words}`, foundryProgram("cast")]);
    await send({ from, to: contract, data: output.toString().trim() });
  }
  async function handOver(to: string): Promise<void> {
    await call(await reader.owner(), `'transferOwnership(address)' ${to}`);
    await call(to, "'acceptOwnership()'");
  }
  async function recover(number: number, printedCall: RegExp): Promise<void> {
    const args = ["--recover", file, "--recovery-number", `${number}`];
    const { stdout } = expectExit(await deploy(...args), 1);
    for (const [, words = ""] of stdout.matchAll(printedCall))
      await call(await reader.owner(), words);
    expectExit(await deploy(...args), 0, "No transactions are needed");
    expect(await countRecoveries()).toBe(number);
  }
  const { timelock: _, ...saved } = (await readDeployment(dir)) ?? expect.fail();
  await writeDeployment(dir, saved);
  await handOver(multisig);
  await recover(3, /^ +call +(.*)$/gm);

  await deploy("--governed", operator);
  const governance = (await readDeployment(dir))?.contracts.governance ?? expect.fail();
  await handOver(computeTimelockAddress(governance));
  await recover(4, /--call \w+ (.*?)(?= --)/g);
  expect(await reader.spareTokens(operator, 9)).toHaveLength(1);

  await writeDeployment(dir, { ...saved, contract: null, recovery: undefined });
  expectExit(await deploy(), 0);
  expectExit(await deploy("--recover", file), 1, "another cluster");
}
