/** `deploy --phala` against the simulated Phala Cloud, whose CVMs run real nodes. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { productionImages } from "../../../scripts/release/osImages.ts";
import { tryCli } from "../../support/commandLine.ts";
import { createOperator } from "./operator.ts";

test("one command deploys three verified members, and a second run does nothing", async () => {
  const {
    deploy,
    verify,
    cvms,
    dir,
    countTransactions,
    readGreeting,
    call,
    listArgs,
    environment,
  } = await createOperator();
  const dryRun = await deploy("--dry-run");
  expect(dryRun.stdout, dryRun.stderr).toMatch(
    /fund node3's wallet.*tdx\.medium, at \$73\.00 a month/s,
  );
  expect([existsSync(dir), cvms.all.length, await countTransactions()]).toEqual([false, 0, 0]);

  const { code, stdout, stderr } = await tryCli(listArgs(["--json"]), environment);
  expect(code, stderr).toBe(0);
  const { contract, release, plan, verification } = JSON.parse(stdout);
  expect({ release, verified: verification.verified }).toEqual({
    release: "1.0.0+core",
    verified: true,
  });
  expect(await countTransactions()).toBe(plan.transactions.length);
  expect(stderr.match(/The changes are final/g)).toHaveLength(1);
  expect(cvms.all.map(({ machine, image }) => [machine, image.hash])).toEqual(
    ["prod1", "prod2", "prod1"].map((machine) => [machine, productionImages.at(-1)?.hash]),
  );
  for (const cvm of cvms.all) {
    expect(await readGreeting(cvm)).toBe("hello");
    expect((await call(cvm, "/v3/kv/range", { key: btoa("greeting") })).ok).toBe(false);
  }
  for (const name of ["root-password", "backup-key.txt"]) {
    expect(statSync(join(dir, name)).mode & 0o777).toBe(0o600);
    expect(stdout + stderr).not.toContain(readFileSync(join(dir, name), "utf8").trim());
    expect(readFileSync(join(dir, ".gitignore"), "utf8")).toContain(name);
  }
  expect((await verify(contract)).stdout).toContain("1.0.0+core");

  const bootCounts = cvms.all.map(({ bootCount }) => bootCount);
  expect((await deploy()).code).toBe(0);
  expect(await countTransactions()).toBe(plan.transactions.length);
  expect(cvms.all.map(({ bootCount }) => bootCount)).toEqual(bootCounts);
});
