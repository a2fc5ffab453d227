/** The doctor's findings about a real PostgreSQL. */
import { expect, onTestFinished, test } from "vitest";
import { createTablesSql } from "../../../../node/src/optional/mirror/layout.ts";
import { checkDatabase } from "../../../../scripts/optional/mirror/checkDatabase.ts";
import { createServer, findPostgres } from "../../../support/postgres.ts";
import { freePort } from "../../../support/processes.ts";

async function diagnose(url: string, isBesideNodes = false): Promise<string> {
  const [diagnosis] = await checkDatabase(url, { timeoutMs: 30_000, isBesideNodes });
  return `${diagnosis?.result}: ${diagnosis?.found}`;
}

test("a database fails the check if members could not write their mirror there", async ({
  skip,
}) => {
  const postgres = findPostgres();
  if (typeof postgres === "string") return skip(postgres);
  const server = createServer(postgres, await freePort());
  onTestFinished(() => server.throwAway());
  await server.begin();
  await server.query("CREATE USER guest PASSWORD 'hunter2'");
  const guest = server.url.replace("//postgres:", "//guest:");
  expect(await diagnose(server.url)).toMatch(/^well: .* has no mirror yet$/);
  expect(await diagnose(guest)).toMatch(/^ill: guest may not write/);
  expect(await diagnose(server.url.replace("hunter2", "wrong"))).toMatch(
    /^ill: .*password authentication failed/,
  );
  const withoutPassword = server.url.replace(":hunter2", "");
  expect(await diagnose(withoutPassword)).toMatch(/^ill: .*DATABASE_PASSWORD is not set$/);
  const asHolder = { timeoutMs: 30_000, isBesideNodes: false, mayLackPassword: true };
  expect(await checkDatabase(withoutPassword, asHolder)).toMatchObject([{ isUnjudged: true }]);

  await server.query(`${createTablesSql}; INSERT INTO dstack_cluster.mirror VALUES ('0x1', 42)`);
  expect(await diagnose(server.url)).toMatch(
    /^well: 127.0.0.1:\d+ has the mirror up to revision 42$/,
  );
  expect(await diagnose(guest)).toMatch(/^ill: guest may not write/);
  await server.query("ALTER USER postgres SET default_transaction_read_only = on");
  expect(await diagnose(server.url)).toMatch(/^ill: .* is read-only$/);
});

test("an unreachable database is a failure only if doctor runs on the nodes' network", async () => {
  const url = `postgres://user:hunter2@127.0.0.1:${await freePort()}/mirror`;
  expect(await diagnose(url, true)).toMatch(/^ill: .*ECONNREFUSED/);
  expect(await diagnose(url)).toMatch(/^doubtful: (?!.*hunter2)/);
});
