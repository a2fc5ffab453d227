/** `deploy --phala`, killed after each thing that it does, and repeated. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, test } from "vitest";
import { createOperator, type Operator } from "./operator.ts";

const timeoutMs = 900_000;

async function expectNothingTwice({ listTransactions, cvms }: Operator, memberCount: number) {
  const calls = (await listTransactions()).map(({ to, input }) => `${to} ${input}`);
  expect(calls).toEqual([...new Set(calls)]);
  expect(cvms.all).toHaveLength(memberCount);
}

test(
  "a deployment, an upgrade and a replacement go on where they were killed, and pay for nothing twice",
  async () => {
    const operator = await createOperator(0, {}, 6);
    const { deploy, deployWithKills, recordRelease, cvms, readGreeting, countTransactions } =
      operator;
    const { plan } = JSON.parse((await deploy("--dry-run", "--json")).stdout);
    const created = await deployWithKills();
    expect(created.code, created.stderr).toBe(0);
    expect(created.killCount).toBeGreaterThan(10);
    expect(await countTransactions()).toBe(plan.transactions.length);
    await expectNothingTwice(operator, 3);

    await recordRelease("1.1.0+core");
    const bootCounts = cvms.all.map(({ bootCount }) => bootCount);
    let downCountMax = 0;
    let isUpgrading = true;
    const watching = (async () => {
      for (; isUpgrading; await pause(20)) {
        downCountMax = Math.max(
          downCountMax,
          cvms.all.filter(({ status }) => status !== "running").length,
        );
      }
    })();
    const upgraded = await deployWithKills("--release", "1.1.0", "--json").finally(() => {
      isUpgrading = false;
    });
    await watching;
    expect(upgraded.code, upgraded.stderr).toBe(0);
    expect(JSON.parse(upgraded.stdout).release).toBe("1.1.0+core");
    expect(downCountMax).toBe(1);
    expect(cvms.all.map(({ bootCount }) => bootCount - 1)).toEqual(bootCounts);
    // One allows the new hash, and one removes the old.
    expect(await countTransactions()).toBe(plan.transactions.length + 2);

    cvms.all[1]?.stop();
    const replaced = await deployWithKills("--remove", "node2", "--members", "3");
    expect(replaced.code, replaced.stderr).toBe(0);
    expect(replaced.stdout).toContain(`The CVM ${cvms.all[1]?.id} on prod3 is not a member.`);
    await expectNothingTwice(operator, 4);
    expect(await readGreeting(cvms.all[3] as (typeof cvms.all)[number])).toBe("hello");
  },
  timeoutMs,
);

test(
  "a member that is lost during an upgrade can be replaced, and no name or token is used twice",
  async () => {
    const { deploy, deployUntil, verify, recordRelease, cvms, dir, readGreeting } =
      await createOperator();
    const { contract } = JSON.parse((await deploy("--json")).stdout);
    await recordRelease("1.1.0+core");
    await deployUntil("is healthy again", "--release", "1.1.0");
    const upgraded = readFileSync(join(dir, "app-compose.json"), "utf8");
    const position = cvms.all.findLastIndex(({ appCompose }) => appCompose !== upgraded);
    cvms.all[position]?.stop();
    const replaced = await deploy("--remove", `node${position + 1}`, "--members", "3");
    expect(replaced.code, replaced.stderr).toBe(0);

    expect((await deploy("--remove", "node4")).code).toBe(0);
    const grown = await deploy("--members", "3");
    expect(grown.code, grown.stderr).toBe(0);
    expect((await verify(contract)).stdout).toMatch(/^node5\b.*: ok$/m);
    expect(await readGreeting(cvms.all[4] as (typeof cvms.all)[number])).toBe("hello");
  },
  timeoutMs,
);
