/** `deploy --vmm` against simulated hosts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { getDeviceId } from "../../../scripts/local/rehearsal/kms.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { createOperator } from "./operator.ts";

test("one command deploys to three hosts, pins their devices, and later upgrades the members and their image", async () => {
  const { deploy, recordRelease, cvms, dir, readGreeting } = await createOperator(3);
  const created = await deploy();
  expect(created.code, created.stderr).toBe(0);
  const hosts = ["host1", "host2", "host3"];
  expect(cvms.all.map(({ machine, image }) => [machine, image.name])).toEqual(
    hosts.map((host) => [host, "dstack-0.6.5"]),
  );
  expect(JSON.parse(readFileSync(join(dir, "deployment.json"), "utf8")).devices).toEqual(
    hosts.map(getDeviceId),
  );

  await recordRelease("1.1.0+core");
  const upgraded = await deploy("--release", "1.1.0");
  expect(upgraded.code, upgraded.stderr).toBe(0);
  const appCompose = readFileSync(join(dir, "app-compose.json"), "utf8");
  expect(cvms.all).toMatchObject(hosts.map(() => ({ appCompose, bootCount: 2 })));

  const moved = await deploy("--move-to-os-image", newerImage.hash);
  expect(moved.code, moved.stderr).toBe(0);
  expect(cvms.all).toMatchObject(hosts.map(() => ({ image: newerImage, bootCount: 3 })));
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
