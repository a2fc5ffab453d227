/** `deploy --phala --recover` under a timelock, with Vault behind a sidecar and a service that has a wallet. */
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { readSecret } from "../../../scripts/deploy/cvms/defaults.ts";
import { fileNames, readDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { createViemActions } from "../../../scripts/lib/viem.ts";
import { startAppAgent } from "../../../scripts/local/app/agent.ts";
import { expectExit } from "../../support/expectExit.ts";
import { runInProcess } from "../../support/inProcess.ts";
import { freePort } from "../../support/processes.ts";
import { hasVault, startVault } from "../../support/vault.ts";
import { createOperator, type Operator } from "./operator.ts";
import { createOwner, type Owner, patience, timelockOptions } from "./owner.ts";

const payee = `0x${"7a".repeat(20)}` as const;

/** The sidecar pins the members' compose hash, and runs on through each recovery. */
async function setUpVault({ cvms, dir, rpc, operator }: Operator, { contract, connect }: Owner) {
  const { machine, image } = cvms.all[0] ?? expect.fail();
  const agent = await startAppAgent("vault", [
    "--device",
    machine,
    "--os-image-hash",
    image.hash.slice(2),
  ]);
  const signing = ["--contract", contract, "--rpc", rpc, "--unlocked", operator, "--yes"];
  await runInProcess(["workload", agent.user, "--role", "private", ...signing]);
  const [hash = ""] = (await readDeployment(dir))?.composeHashes ?? [];
  const sidecar = await connect(
    "--attest",
    "--namespace",
    "--agent",
    agent.socket,
    "--compose-hash",
    hash.slice(2),
  );
  const ports = [await freePort(), await freePort()] as const;
  const vault = startVault(sidecar, ...ports);
  await expect.poll(vault.readHealth, patience).toBe(501);
  const initialized = await vault.call("sys/init", { secret_shares: 1, secret_threshold: 1 });
  const { keys, root_token: token } = (await initialized.json()) as {
    keys: string[];
    root_token: string;
  };
  await vault.call("sys/unseal", { key: keys[0] });
  await expect.poll(vault.readHealth, patience).toBe(200);
  await vault.call("sys/mounts/secret", { type: "kv" }, token);
  return {
    write: async (value: string) => (await vault.call("secret/plan", { value }, token)).ok,
    read: async () => await (await vault.call("secret/plan", undefined, token)).json(),
  };
}

async function setUpService({ cvms, call, dir }: Operator, { rpc, send }: Owner) {
  const post = async (path: string, body: object) => {
    const response = await call(cvms.all.at(-1) ?? expect.fail(), `/treasury/${path}`, body);
    expect(response.ok, await response.clone().text()).toBe(true);
    return (await response.json()) as { value: string | null; id: string };
  };
  const read = async (name: string) => (await post("read", { name })).value;
  await post("open", {});
  await expect.poll(() => read("wallet"), patience).toMatch(/^0x/);
  await send({ to: await read("wallet"), value: "0xde0b6b3a7640000" });
  const readPaid = () => createViemActions(rpc).getBalance({ address: payee });
  async function release(target: string): Promise<void> {
    const cvm = cvms.all.at(-1) ?? expect.fail();
    const password = readSecret(dir, fileNames.rootPassword);
    const login = await call(cvm, "/v3/auth/authenticate", { name: "root", password });
    const { token: authorization } = JSON.parse(await login.text());
    const request = () => call(cvm, "/@cluster/effects/release", { target }, { authorization });
    // The hold begins when the leader first tries the payment.
    await expect.poll(async () => (await request()).status, patience).toBe(200);
  }
  return {
    read: () => read("plan"),
    write: (value: string) => post("write", { name: "plan", value }),
    async pay(totalWei: bigint): Promise<void> {
      const { id } = await post("pay", { to: payee, value: "1" });
      // The backup lacks the first payment, so a recovered cluster holds the later ones.
      if (totalWei > 1n) await release(id);
      await expect.poll(readPaid, patience).toBe(totalWei);
    },
  };
}

test.runIf(hasVault)(
  "one command and a backup bring back Vault's secrets, a private table and a wallet",
  async () => {
    const operator = await createOperator(0, {}, 6);
    const { deploy, deployUntil, cvms, dir, record, environment, call, listTransactions } =
      operator;
    await operator.recordRelease("1.0.0");
    const services = `SERVICES=${resolve("test/support/services/treasury.ts")}`;
    const first = await deploy(
      "--members",
      "5",
      "--full",
      services,
      "ANCHOR_EVERY_MS=3600000",
      ...timelockOptions,
    );
    expectExit(first, 0);
    const owner = await createOwner(operator);
    const [vault, service] = [
      await setUpVault(operator, owner),
      await setUpService(operator, owner),
    ];
    await owner.schedule(first);
    expectExit(await deploy(), 0, "TimelockController");
    const doctor = await runInProcess(["doctor", "--dir", dir, "--record", record], environment);
    for (const check of ["offered image", "room to recover", "rpc 1 .*: requests"])
      expect(doctor.stdout).toMatch(new RegExp(`^ok +${check} `, "m"));
    const appCompose = readFileSync(join(dir, "app-compose.json"), "utf8");
    async function write(value: string): Promise<void> {
      await expect.poll(() => vault.write(value), patience).toBe(true);
      await service.write(value);
    }
    async function expectRecovered(count: number): Promise<void> {
      expect(await owner.countRecoveries()).toBe(count);
      expect(new Set(cvms.all.map((cvm) => cvm.appCompose))).toEqual(new Set([appCompose]));
      await expect.poll(vault.read, patience).toMatchObject({ data: { value: "last night" } });
      expect(await service.read()).toBe("last night");
      await service.pay(BigInt(count + 1));
      await write("today");
    }
    await write("last night");
    const recover = ["--recover", await owner.takeBackup(), "--members", "3"];
    await write("today");
    await service.pay(1n);

    // Two of five members return between the declaration and the restore.
    const returning = cvms.all.slice(0, 2);
    for (const cvm of returning) cvm.stop();
    await Promise.all(cvms.all.slice(2).map(cvms.lose));
    await owner.schedule(expectExit(await deploy(...recover), 1, "Waiting for the timelock"));
    expect(await owner.countRecoveries()).toBe(0);
    await deployUntil(": done, for", ...recover);
    expect(await owner.countRecoveries()).toBe(1);
    for (const cvm of returning) cvm.start();
    expectExit(await deploy(...recover), 0, ...returning.map(({ id }) => `The CVM ${id} on`));
    expect(cvms.all).toHaveLength(5);
    await expectRecovered(1);
    for (const cvm of returning)
      expect((await call(cvm, "/treasury/read", { name: "plan" })).status).toBe(503);
    expectExit(await deploy(...recover), 0, "Nothing was changed");

    // All members and their disks are deleted.
    await fetch(operator.machinesUrl, { method: "DELETE" });
    expect(cvms.all).toEqual([]);
    expectExit(await deploy(...recover), 1, "--recovery-number 2");
    recover.push("--recovery-number", "2");
    await owner.schedule(expectExit(await deploy(...recover), 1, "can open the backup"));
    expectExit(await deploy(...recover), 0, "is recovered");
    expectExit(await deploy(...recover), 0, "Nothing was changed");
    await expectRecovered(2);
    const calls = (await listTransactions()).map(({ to, input }) => `${to} ${input}`);
    expect(calls).toEqual([...new Set(calls)]);
  },
  1_800_000,
);
