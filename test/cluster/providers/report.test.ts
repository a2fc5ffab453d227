/** To turn the report of a real failure into a test, put it into `reports/`, and add a row with its outcome. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { createOperator } from "./operator.ts";

const timeout = 300_000;
const replay = (report: string) =>
  tryInProcess(["deploy", "--phala", "--rehearse", "--replay", report, "--dir", temporaryFolder()]);

test.for([["format1.json", /^error: .*has no credit/m]] as const)(
  "the report %s replays",
  { timeout },
  async ([name, outcome]) => {
    expect((await replay(join(import.meta.dirname, "reports", name))).stderr).toMatch(outcome);
  },
);

test.for([
  ["offers-root-script", /^error: .*a file that is not the release's/m],
  ["own-environment-key", /^error: .*is not signed by the KMS root/m],
  ["boots-root-script", /^error: .*node1/m],
] as const)(
  "the failure with a provider that %s happens again in a replay",
  { timeout },
  async ([fault, error]) => {
    const { deploy, dishonesty, dir } = await createOperator();
    dishonesty.add(fault);
    const { stderr } = await deploy("--members", "1");
    expect(stderr).toMatch(error);
    const report = join(dir, "report.json");
    expect(stderr).toContain(report);
    const findError = (text: string) => /^error: .*/m.exec(text)?.[0].replace(/[0-9a-f]{40,}/g, "");
    expect(findError((await replay(report)).stderr)).toBe(findError(stderr));
  },
);

test("a failed plan, Ctrl-C and doctor write reports without secrets, and the deployment goes on", {
  timeout,
}, async () => {
  const operator = await createOperator();
  const { dir, conditions, rpc, cvms } = operator;
  const args = ["--members", "1", "--rpc", `${rpc}/?key=planted-rpc-key`];
  const read = (name = "report.json") => readFileSync(join(dir, name), "utf8");
  conditions.creditDollars = 0;
  expect((await operator.deploy(...args, "--dry-run")).code).toBe(1);
  expect(JSON.parse(read()).errors[0].message).toContain("has no credit");
  // Otherwise nobody could recompute its hash.
  expect(JSON.parse(read()).plan.sentFile).not.toContain("REDACTED");
  conditions.creditDollars = 100;

  const child = operator.startDeploy(args);
  await expect.poll(() => cvms.all.length, { timeout }).toBe(1);
  child.kill("SIGINT");
  await expect.poll(() => child.signalCode, { timeout }).toBe("SIGINT");
  expect((await operator.deploy(...args)).code).toBe(0);

  await tryInProcess(["doctor", "--report", "--dir", dir], operator.environment);
  expect(JSON.parse(read())).toMatchObject({
    cvms: [
      {
        member: "node1",
        bootLog: expect.stringContaining("Booting"),
        measuredFile: { runner: "docker-compose" },
      },
    ],
    members: [{ name: "node1", status: { role: "leader" }, health: { ok: true } }],
    roster: [{ endpoint: expect.stringContaining("https:") }],
    lastDeploy: { errors: [{ message: "it was stopped by SIGINT" }] },
  });
  const secrets = [read("root-password"), read("backup-key.txt"), `${cvms.all[0]?.encryptedEnv}`];
  for (const secret of [...secrets, "planted-rpc-key", "phak_", "operator@", "signature="])
    expect(read()).not.toContain(secret.trim());
  expect(read(".gitignore")).toContain("report.json");
});
