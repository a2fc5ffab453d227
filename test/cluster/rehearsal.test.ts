/** `deploy --rehearse` as a user runs it: without a chain, a KMS or a release. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { developmentAccount } from "../../scripts/contracts/outbox.ts";
import { identifyProcess } from "../../scripts/lib/identity.ts";
import { computeComposeHash } from "../../scripts/release/composeHash.ts";
import { program, tryCli } from "../support/commandLine.ts";
import { temporaryFolder } from "../support/folders.ts";

const listArgs = (dir: string) => [
  ...["deploy", "--rehearse"],
  ...["--dir", dir, "--record", join(dir, "none.json")],
];

/** The processes of nodes and simulators, which write their ids into their logs. */
async function listLoggedProcesses(dir: string): Promise<readonly number[]> {
  const folder = join(dir, "rehearsal/logs");
  const logs = await Promise.all(
    (await readdir(folder)).map((name) => readFile(join(folder, name), "utf8")),
  );
  return [...new Set([...logs.join().matchAll(/"pid":(\d+)/g)].map(([, pid]) => Number(pid)))];
}

test("a rehearsal starts, checks and upgrades three members, and the old release cannot come back", async () => {
  const dir = temporaryFolder();
  const services = join(temporaryFolder(), "member.yaml");
  const member = await readFile("compose/postgres/member.yaml", "utf8");
  const image = `x/postgres@sha256:${"ab".repeat(32)}`;
  await writeFile(services, member.replace("dstack-cluster:local-postgres", image));
  const closed = "127.0.0.1:1";
  const options = [
    ...["--with", services, "--governed", developmentAccount, "--device", "d1".repeat(32)],
    ...[`RPC_URLS=http://${closed}`, `DATABASE_URL=postgres://user@${closed}/mirror`, "--json"],
  ];
  // `doctor` would check the cluster that these name, and the simulator would refuse to run.
  const environment = {
    ETH_RPC_URL: `http://${closed}`,
    CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
    NODE_ENV: "production",
  };
  const { code, stdout, stderr } = await tryCli([...listArgs(dir), ...options], environment);
  expect(code, stderr).toBe(0);

  const { composeHashes, members, missing, left } = JSON.parse(stdout);
  const file = await readFile(join(dir, "rehearsal/app-compose.json"));
  expect(composeHashes).toEqual([expect.any(String), `0x${computeComposeHash(file)}`]);
  expect(members).toMatchObject(Array(3).fill({ standing: "active" }));
  expect(JSON.stringify(missing)).toMatch(/deploy the membership contract.*lend token 3 to node3/);
  expect(left).toEqual([]);
  const lines = [
    "The simulated machines do not use your RPC_URLS, DATABASE_URL.",
    ...composeHashes.map(
      (hash: string) => `doctor: All checks passed.\n  verify: every member runs ${hash}`,
    ),
    "under the old hash, the KMS gives it no keys: Compose hash not allowed",
    "the node exits: it differs from the measured file",
    "connect: greeting has kept its value",
  ];
  // A busy machine may cause warnings about speed.
  const output = stderr.replaceAll(/, \d+ with a warning/g, "");
  for (const line of lines) expect(output).toContain(line);
  expect(await readdir(dir)).toEqual(["rehearsal"]);
  expect(await readdir(join(dir, "rehearsal"))).toEqual(
    expect.arrayContaining(["node1.env", "phala.sh", "vmm.sh"]),
  );
  expect((await listLoggedProcesses(dir)).filter(identifyProcess)).toEqual([]);
});

test("an interrupted rehearsal leaves no process and no disk behind", async () => {
  const [dir, TMPDIR] = [temporaryFolder(), temporaryFolder()];
  const child = spawn(process.execPath, [program, ...listArgs(dir), "--members", "1"], {
    env: { ...process.env, TMPDIR },
  });
  onTestFinished(() => void child.kill());
  const exited = once(child, "exit");
  for await (const line of createInterface(child.stdout))
    if (line.startsWith("Admit the members")) break;
  child.kill("SIGINT");
  expect(await exited).toEqual([1, null]);

  const processes = await listLoggedProcesses(dir);
  expect(processes).not.toEqual([]);
  expect(processes.filter(identifyProcess)).toEqual([]);
  expect((await readdir(TMPDIR)).filter((name) => name.startsWith("rehearsal-"))).toEqual([]);
});
