/** The optional systems' commands select their cluster and check their arguments as the core's do. */

import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";
import {
  all,
  contract,
  expectClusterOptions,
  expectComposeSearch,
  otherContract,
  run,
  startMember,
  unreachable,
} from "../clusterAccess/selectCluster.ts";
import { listAllRanges } from "../commands/ranges.ts";
import { runCommand } from "../run.ts";

test("job and deployment refuse a member of another contract", async () => {
  const { url } = await startMember();
  const options = ["--url", url, "--rpc", unreachable, "--contract", otherContract];
  const refusal = `${contract}, expected ${otherContract}`;
  await expect(run("deployment", "list", ...options)).rejects.toThrow(refusal);
  const key = join(temporaryFolder(), "creator.key");
  await expect(run("job", "show", "j1", "--key", key, ...options)).rejects.toThrow(refusal);
});

test("governance requires --rpc and --contract for a member that is not local", async () => {
  await expect(run("governance", "list", "--url", unreachable)).rejects.toThrow(
    /does not belong to a local cluster .*: expected --rpc and --contract$/,
  );
});

test.each(["job", "run", "deployment", "governance", "work", "adapter"])(
  "%s accepts the options that select a cluster",
  (name) => expectClusterOptions(name, all),
);

test.each([
  ["job", ["show", "j1"]],
  ["deployment", ["list"]],
  ["governance", ["list"]],
  ["adapter", []],
  ["canteen", []],
])("%s looks for the project that --compose names", expectComposeSearch);

test("governance refuses an address whose checksum is wrong", async () => {
  const mistyped = "0x70997970C51812dc3A010C7d01b50e0d17dc97C8";
  const complaint = expect.stringContaining("checksum is wrong");
  expect(await runCommand(["governance", "claim", mistyped])).toMatchObject({ code: 2, complaint });
});

test("the test of numeric options also finds those of these commands", async () => {
  const names = (await listAllRanges()).map(({ name }) => name);
  expect(names.length).toBeGreaterThan(100);
  expect(names).toContain("deployment rollback to");
});
