/** `deploy --phala` at the limits of the simulated Phala Cloud. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { tryCli } from "../../support/commandLine.ts";
import { createOperator } from "./operator.ts";

test("the account's limit is checked first, a lagging KMS is waited for, and a member joins an upgrade that no CVM has yet", async () => {
  const { deploy, conditions, dishonesty, cvms, countTransactions, recordRelease, readGreeting } =
    await createOperator();
  Object.assign(conditions, { cvmCountMax: 3, kmsLagMs: 2_000 });
  expect((await deploy("--members", "4")).stderr).toContain("limit on CVMs leaves 3");
  expect(await countTransactions()).toBe(0);
  const created = await deploy("--members", "2");
  expect(created.code, created.stderr).toBe(0);

  await recordRelease("1.1.0+core");
  dishonesty.add("own-environment-key");
  expect((await deploy("--release", "1.1.0")).stderr).toContain("is not signed");
  dishonesty.clear();
  const grown = await deploy("--members", "3", "--json");
  expect(grown.code, grown.stderr).toBe(0);
  expect(JSON.parse(grown.stdout).release).toBe("1.1.0+core");
  expect(await Promise.all(cvms.all.map(readGreeting))).toEqual(["hello", "hello", "hello"]);
}, 600_000);

test("an app epoch above 0 is refused by rotate-app-key, and by a plan that sends an environment", async () => {
  const { deploy, dir, rpc, operator, environment } = await createOperator();
  const { contract } = JSON.parse((await deploy("--members", "1", "--json")).stdout);
  const args = ["--contract", contract, "--rpc", rpc, "--unlocked", operator, "--yes"];
  const start = (folder: string) =>
    tryCli(["rotate-app-key", "start", "--epoch", "0", "--dir", folder, ...args], environment);
  expect(await start(dir)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("app epoch above 0"),
  });
  expect(await start(join(dir, "other"))).toMatchObject({ code: 0 });
  expect((await deploy("--dry-run", "SNAPSHOT_EVERY=30000")).stderr).toContain("app epoch above 0");
});
