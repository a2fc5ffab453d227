/** `deploy --vmm` against simulated hosts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { createClient } from "../../../node/client/index.ts";
import type { counter } from "../../../node/src/services/counter/index.ts";
import { getDeviceId } from "../../../scripts/local/rehearsal/kms.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { createOperator } from "./operator.ts";
import { createOwner, type Owner } from "./owner.ts";

/** Increments the counter through `connect`, as root, with the client's default settings. */
async function startWriting({ connect, password }: Owner) {
  const { url } = await connect();
  const login = await fetch(`${url}/v3/auth/authenticate`, {
    method: "POST",
    body: JSON.stringify({ name: "root", password }),
  });
  const { token } = JSON.parse(await login.text());
  const service = createClient({ members: [url], token }).service<typeof counter>();
  const failures: string[] = [];
  let [isWriting, count] = [true, 0];
  const writers = Array.from({ length: 4 }, async () => {
    for (; isWriting; await pause(100)) {
      count += 1;
      await service.call("POST /increment").catch((error) => failures.push(String(error)));
    }
  });
  onTestFinished(() => {
    isWriting = false;
  });
  return async function stop() {
    isWriting = false;
    await Promise.all(writers);
    return { failures, count, value: (await service.call("GET /counter")).value };
  };
}

test("one command deploys to three hosts, pins their devices, and later upgrades the members and their image without a failed write", async () => {
  const operator = await createOperator(3);
  const { deploy, deployUntil, recordRelease, cvms, dir, readGreeting } = operator;
  const created = await deploy();
  expect(created.code, created.stderr).toBe(0);
  const hosts = ["host1", "host2", "host3"];
  expect(cvms.all.map(({ machine, image }) => [machine, image.name])).toEqual(
    hosts.map((host) => [host, "dstack-0.6.5"]),
  );
  expect(JSON.parse(readFileSync(join(dir, "deployment.json"), "utf8")).devices).toEqual(
    hosts.map(getDeviceId),
  );

  for (const cvm of cvms.all) cvm.bootError = "it could not register with the gateway at first";
  await recordRelease("1.1.0+core");
  await deployUntil("is healthy again", "--release", "1.1.0");
  const upgraded = await deploy("--release", "1.1.0");
  expect(upgraded.code, upgraded.stderr).toBe(0);
  expect(upgraded.stdout).toContain("1.1.0+core on node1, node2, node3");
  const appCompose = readFileSync(join(dir, "app-compose.json"), "utf8");
  expect(cvms.all).toMatchObject(hosts.map(() => ({ appCompose, bootCount: 2 })));

  const stopWriting = await startWriting(await createOwner(operator));
  await cvms.lose(cvms.all[1] ?? expect.fail());
  const replace = ["--remove", "node2", "--members", "3", "--device", getDeviceId("host2")];
  await deployUntil("is healthy again", ...replace, "--move-to-os-image", newerImage.hash);
  const moved = await deploy();
  expect(moved.code, moved.stderr).toBe(0);
  expect(cvms.all).toMatchObject(hosts.map(() => ({ image: newerImage })));
  expect(cvms.all.slice(0, 2).map(({ bootCount }) => bootCount)).toEqual([3, 3]);
  expect(cvms.all[2]?.name).toMatch(/node4$/);
  const { failures, count, value } = await stopWriting();
  expect({ failures, value }).toEqual({ failures: [], value: count });
  for (const cvm of cvms.all) expect(await readGreeting(cvm)).toBe("hello");
}, 900_000);

test("three members on two hosts are refused", async () => {
  const { deploy, countTransactions } = await createOperator(2);
  const { code, stderr } = await deploy();
  expect({ code, stderr }).toEqual({
    code: 2,
    stderr: expect.stringContaining("2 of 3 members would run on"),
  });
  expect(await countTransactions()).toBe(0);
});

test("a dry run names what hosts that follow dstack's guide lack, and the plan and doctor warn of their one gateway", async () => {
  const { deploy, vmmConditions, dir, environment } = await createOperator(3);
  const sharedDomain = "shared.localhost";
  Object.assign(vmmConditions, { isOld: true, unset: ["kms_url", "[gateway]"], sharedDomain });
  const refused = await deploy("--dry-run");
  expect(refused.code).toBe(2);
  expect(refused.stderr).toContain("set base_domain and port under [gateway]");
  expect(refused.stderr).toContain("check kms_url");

  vmmConditions.unset = [];
  const withHealth = await deploy("--dry-run", "HEALTH_FILE=/run/health/status");
  expect([withHealth.code, withHealth.stderr]).toEqual([
    1,
    expect.stringContaining("HEALTH_FILE needs a VMM"),
  ]);
  const { code, stderr } = await deploy();
  expect([code, stderr.match(/^.*gateway.*/gm)]).toEqual([
    0,
    [expect.stringContaining(`warning: node1, node2, node3 share the gateway ${sharedDomain}`)],
  ]);
  const { stdout } = await tryInProcess(["doctor", "--dir", dir], environment);
  expect(stdout).toMatch(/^warning +gateway +node.* share the gateway shared.localhost/m);
}, 900_000);

test("hosts whose quotes show the same device are refused before a member is admitted", async () => {
  const { deploy, cvms, dir } = await createOperator(2);
  const { create } = cvms;
  cvms.create = async (settings) =>
    Object.assign(await create({ ...settings, machine: "host1" }), { machine: settings.machine });
  const { code, stderr } = await deploy("--members", "2");
  expect({ code, stderr }).toEqual({
    code: 2,
    stderr: expect.stringContaining(`the same device, ${getDeviceId("host1")}`),
  });
  const { members } = JSON.parse(readFileSync(join(dir, "deployment.json"), "utf8"));
  expect(members).toEqual({ node1: null, node2: null });
});
