/**
 * One step of copying to PostgreSQL. It writes a batch of rows, and the revision that the copy has reached, in one
 * transaction.
 *
 * Safety assumes: all members read the same data at the same revision. So any member may write a batch, and the other
 * members then find that it is already written.
 */
import type { Client } from "pg";
import type { At } from "../../framework/service.ts";
import { membershipSource } from "../../services/events/daemon.ts";
import { newestFirst } from "../../services/events/tables.ts";
import {
  createTablesSql,
  type fields,
  schema,
  tableNames,
  toPostgresJson,
  toRecord,
} from "./layout.ts";

type MemberContext = Pick<At<typeof fields>, "read" | "changes">;
type ChangeBatch = NonNullable<ReturnType<MemberContext["changes"]>>;

/**
 * If only unrelated keys change, the position is still saved after this many revisions, so that it does not fall behind
 * compaction.
 */
const revisionsBehindMax = 10_000;
/** The timeout releases the lock if a member is cut off or paused during the transaction. */
const beginSql = "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '20s'";
/** Bound to the transaction, not the session, because connection poolers share sessions. */
const lockSql = `SELECT pg_try_advisory_xact_lock(hashtext('${schema}')) AS "isLocked"`;

/**
 * @returns whether more changes are ready to be copied
 * @throws Error from the database, or if it holds another cluster's tables
 */
export async function copyNextBatch(client: Client, context: MemberContext): Promise<boolean> {
  // Identify the cluster by a block hash. Contract addresses are the same on every development chain and after every
  // restart of such a chain, but block hashes are not.
  const cluster = context.read(
    ({ events }) => events.get(newestFirst(membershipSource, 1))?.blockHash,
  );
  if (cluster === undefined) {
    await createEmptyTables(client);
    return false;
  }
  const savedPosition = await readPosition(client, cluster);
  const pendingChanges = savedPosition === null ? null : context.changes(savedPosition);
  if (
    savedPosition !== null &&
    pendingChanges !== null &&
    !isWorthWriting(pendingChanges, savedPosition.revision)
  )
    return false;
  await client.query(beginSql);
  if (!(await client.query(lockSql)).rows[0].isLocked) {
    // Another member is writing.
    await client.query("ROLLBACK");
    return false;
  }
  if (savedPosition === null) await client.query(createTablesSql);
  // Another member may have written since.
  const since = await readPosition(client, cluster);
  const next = since === null ? null : context.changes(since);
  const { revision } =
    next === null ? await copyFromScratch(client, context) : await writeChanges(client, next);
  await client.query(`DELETE FROM ${schema}.mirror`);
  await client.query(`INSERT INTO ${schema}.mirror VALUES ($1, $2)`, [cluster, revision]);
  await client.query("COMMIT");
  return true;
}

/**
 * A new cluster reads no events until somebody needs them. Creating the tables anyway lets users query them, and
 * reveals an unreachable database.
 */
async function createEmptyTables(client: Client): Promise<void> {
  if (await hasTables(client)) return;
  await client.query(beginSql);
  if ((await client.query(lockSql)).rows[0].isLocked) await client.query(createTablesSql);
  await client.query("COMMIT");
}

async function hasTables(client: Client): Promise<boolean> {
  const { rows } = await client.query(
    `SELECT to_regclass('${schema}.mirror') IS NOT NULL AS "exists"`,
  );
  return rows[0].exists;
}

function isWorthWriting({ changes, reached, isNewest }: ChangeBatch, revision: number): boolean {
  // If more follows, the position is saved even without changes: otherwise the same part would be read again.
  return changes.length > 0 || !isNewest || reached.revision - revision > revisionsBehindMax;
}

/** null if the database has no copy yet. */
async function readPosition(client: Client, cluster: string): Promise<{ revision: number } | null> {
  if (!(await hasTables(client))) return null;
  const { rows } = await client.query(`SELECT cluster, revision FROM ${schema}.mirror`);
  const [row] = rows;
  if (row === undefined) return null;
  if (row.cluster === cluster) return { revision: Number(row.revision) };
  throw new Error(
    `its schema ${schema} belongs to another cluster, or to this one before a fresh start: expected another database, or that schema to be dropped`,
  );
}

/** Readers see the previous rows until the commit. */
async function copyFromScratch(
  client: Client,
  context: MemberContext,
): Promise<ChangeBatch["reached"]> {
  for (const name of tableNames) await client.query(`DELETE FROM ${schema}.${name}`);
  let reached: ChangeBatch["reached"] | null = null;
  do {
    const page: ChangeBatch | null = context.changes(reached);
    if (page === null) throw new Error("the tables cannot be read from the start");
    reached = await writeChanges(client, page);
  } while (reached.key !== undefined);
  return reached;
}

async function writeChanges(
  client: Client,
  { changes, reached }: ChangeBatch,
): Promise<ChangeBatch["reached"]> {
  for (const name of tableNames) {
    const tableChanges = changes.filter(({ table }) => table === name);
    if (tableChanges.length === 0) continue;
    const ids = tableChanges.map(({ id }) => id);
    await client.query(`DELETE FROM ${schema}.${name} WHERE id = ANY ($1)`, [ids]);
    const rows = tableChanges.map(toRecord).filter((row) => row !== null);
    await client.query(
      `INSERT INTO ${schema}.${name} SELECT * FROM jsonb_populate_recordset(NULL::${schema}.${name}, $1)`,
      [toPostgresJson(rows)],
    );
  }
  return reached;
}
