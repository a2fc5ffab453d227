/** Runs of `deploy` in folders that lack some of what a member was given. */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { hasBootedWith, readSharedRecord } from "../../../../scripts/deploy/cvms/bootRecords.ts";
import {
  buildEnvironment,
  type EnvironmentSource,
  recordEnvironment,
} from "../../../../scripts/deploy/cvms/memberEnvironment.ts";
import { findEnvironmentProblems } from "../../../../scripts/deploy/cvms/memberProblems.ts";
import { readEnvironment } from "../../../../scripts/deploymentState/files.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { serveHttp } from "../../../support/servers.ts";

const composeHash = `0x${"ab".repeat(32)}` as const;
const environment = { DATABASE_PASSWORD: "0123456789abcdefghij" };

async function startMember() {
  const node = { wallet: null, bootKey: "first", version: "0.7.0" };
  const url = await serveHttp((_request, response) => {
    response.end(JSON.stringify({ node, role: "leader" }));
  });
  async function plan(dir: string, given: Partial<EnvironmentSource> = {}) {
    const values = { RPC_URLS: "https://rpc.example", DATABASE_URL: "postgres://db/mirror" };
    const source: EnvironmentSource = {
      dir,
      values,
      composeHash,
      environment: {},
      members: ["node1"],
      contract: `0x${"11".repeat(20)}`,
      ...given,
    };
    const member = {
      name: "node1",
      url,
      variables: await buildEnvironment(source, "node1", "g.test"),
    };
    return {
      problems: (await findEnvironmentProblems(source, [member])).join(),
      restarts: !(await hasBootedWith(source, "node1", member.variables, url)),
      apply: () => recordEnvironment(source, member),
    };
  }
  const dir = temporaryFolder();
  writeFileSync(join(dir, "node1.env"), "LOG_LEVEL=warn\n");
  await (await plan(dir, { environment })).apply();
  return { node, plan, dir };
}

function checkOut(from: string, to = temporaryFolder()): string {
  copyFileSync(join(from, "node1.booted.json"), join(to, "node1.booted.json"));
  return to;
}

test("a checkout needs the member's secret, and restarts it only if something may differ", async () => {
  const { node, plan, dir } = await startMember();
  const copy = checkOut(dir);
  expect((await plan(copy)).problems).toContain("node1 has DATABASE_PASSWORD");
  expect(await plan(copy, { unset: ["DATABASE_PASSWORD"] })).toMatchObject({
    problems: "",
    restarts: true,
  });
  expect(await plan(copy, { environment })).toMatchObject({ problems: "", restarts: false });
  node.bootKey = "second";
  expect([(await plan(copy, { environment })).restarts, (await plan(dir)).restarts]).toEqual([
    true,
    false,
  ]);
});

test("a secret reaches a file that lacked its line", async () => {
  expect(await readEnvironment((await startMember()).dir, "node1")).toMatchObject(environment);
});

test("a short secret gets no fingerprint, and an older folder does not undo it", async () => {
  const { plan, dir } = await startMember();
  const copy = checkOut(dir);
  await (await plan(copy, { environment: { DATABASE_PASSWORD: "short" } })).apply();
  expect(readSharedRecord(copy, "node1")?.fingerprint).toBeNull();
  expect((await plan(checkOut(copy, dir))).problems).toContain("from another checkout");
});

test("an edit of a member's file that would have no effect is refused", async () => {
  const { plan, dir } = await startMember();
  writeFileSync(join(dir, "node1.env"), "DATABASE_PASSWORD=new\nLOG_LEVEL=\n");
  expect((await plan(dir, { environment })).problems).toMatch(/its old value.*--unset LOG_LEVEL/);
  expect(await plan(dir, { unset: ["LOG_LEVEL"] })).toMatchObject({ problems: "", restarts: true });
});

test("a folder of 0.4.0 loses no variable, with or without its record", async () => {
  const [{ plan }, dir] = [await startMember(), temporaryFolder()];
  expect((await plan(dir)).problems).toContain("may have DATABASE_PASSWORD, TOKEN_ID, LOG_LEVEL");
  const lines = [
    `# ${composeHash}`,
    "DATABASE_PASSWORD=0123456789abcdefghij",
    "ENDPOINT=https://{instanceId}-8080s.{gatewayDomain}",
    "GATEWAY_DOMAIN=g.test",
    "PEER_ENDPOINT={instanceId}-8181s.{gatewayDomain}:443",
    "TOKEN_ID=7",
  ];
  writeFileSync(join(dir, ".node1.booted.env"), `${lines.join("\n")}\n`);
  expect((await plan(dir)).problems).toContain("node1 has DATABASE_PASSWORD");
  expect(await plan(dir, { environment })).toMatchObject({ problems: "", restarts: false });
});
