/** `deploy --vmm` against simulated hosts. Set VMM_CLI to the path of dstack's `vmm-cli.py` to use that program. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { shellWord } from "../../../scripts/lib/shellWord.ts";
import { getDeviceId } from "../../../scripts/local/rehearsal/kms.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { createOperator } from "./operator.ts";

function installCli(): { readonly PATH: string } {
  const { VMM_CLI, PATH } = process.env;
  const command =
    VMM_CLI === undefined ? [process.execPath, join(import.meta.dirname, "vmmCli.ts")] : [VMM_CLI];
  const folder = temporaryFolder();
  writeFileSync(
    join(folder, "vmm-cli.py"),
    `#!/bin/sh\nexec ${command.map(shellWord).join(" ")} "$@"\n`,
    { mode: 0o755 },
  );
  return { PATH: `${folder}:${PATH}` };
}

test("one command deploys to three hosts, pins their devices, and later upgrades the members", async () => {
  const { deploy, recordRelease, cvms, dir, readGreeting } = await createOperator(3, installCli());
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
  for (const cvm of cvms.all) expect(await readGreeting(cvm)).toBe("hello");
}, 400_000);

test("three members on two hosts are refused", async () => {
  const { deploy, countTransactions } = await createOperator(2, installCli());
  const { code, stderr } = await deploy();
  expect({ code, stderr }).toEqual({
    code: 2,
    stderr: expect.stringContaining("2 of 3 members would run on"),
  });
  expect(await countTransactions()).toBe(0);
});

test("hosts whose quotes show the same device are refused before a member is admitted", async () => {
  const { deploy, cvms, dir } = await createOperator(2, installCli());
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
