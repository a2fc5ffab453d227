/**
 * One step of the copy to PostgreSQL: it writes rows, and how far they go, in one transaction.
 *
 * Safety assumes: all members read the same data at the same revision. So any of them may write it, and the others find
 * it done.
 */
import type { Client } from "pg";
import type { At } from "../../framework/service.ts";
import { membership } from "../events/daemon.ts";
import { newestFirst } from "../events/tables.ts";
import { type fields, layout, names, schema, toPostgresJson, toRecord } from "./layout.ts";

type MemberContext = Pick<At<typeof fields>, "read" | "changes">;
type Changed = NonNullable<ReturnType<MemberContext["changes"]>>;

/** Others' writes are skipped for so many revisions. Then the position is saved, before changes are compacted. */
const revisionsBehindMax = 10_000;
/** The timeout releases the lock of a member that is cut off or paused meanwhile. */
const begin = "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '20s'";
/** Bound to the transaction, not the session, because connection poolers share sessions. */
const lock = `SELECT pg_try_advisory_xact_lock(hashtext('${schema}')) AS "isMine"`;

/**
 * @returns whether there is more to copy at once
 * @throws Error from the database, or if it holds another cluster's tables
 */
export async function copyNextBatch(client: Client, at: MemberContext): Promise<boolean> {
  // Addresses are the same on every development chain, and after each restart of one. Block hashes are not.
  const cluster = at.read(({ events }) => events.get(newestFirst(membership, 1))?.blockHash);
  if (cluster === undefined) {
    await createEmptyTables(client);
    return false;
  }
  const before = await readPosition(client, cluster);
  const ahead = before === null ? null : at.changes(before);
  if (before !== null && ahead !== null && !isWorthWriting(ahead, before.revision)) return false;
  await client.query(begin);
  if (!(await client.query(lock)).rows[0].isMine) {
    // Another member is writing.
    await client.query("ROLLBACK");
    return false;
  }
  if (before === null) await client.query(layout);
  // Another member may have written since.
  const since = await readPosition(client, cluster);
  const next = since === null ? null : at.changes(since);
  const { revision } =
    next === null ? await copyFromScratch(client, at) : await write(client, next);
  await client.query(`DELETE FROM ${schema}.mirror`);
  await client.query(`INSERT INTO ${schema}.mirror VALUES ($1, $2)`, [cluster, revision]);
  await client.query("COMMIT");
  return true;
}

/**
 * A new cluster reads no events until somebody needs them. Its tables can be queried all the same, and a database that is unreachable is noticed.
 */
async function createEmptyTables(client: Client): Promise<void> {
  if (await hasTables(client)) return;
  await client.query(begin);
  if ((await client.query(lock)).rows[0].isMine) await client.query(layout);
  await client.query("COMMIT");
}

async function hasTables(client: Client): Promise<boolean> {
  const { rows } = await client.query(`SELECT to_regclass('${schema}.mirror') IS NOT NULL AS is`);
  return rows[0].is;
}

function isWorthWriting({ changes, reached, isNewest }: Changed, revision: number): boolean {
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
    `its schema ${schema} is of another cluster, or of one before a fresh start: expected another database, or that schema to be dropped`,
  );
}

/** Readers see the previous rows until the commit. */
async function copyFromScratch(client: Client, at: MemberContext): Promise<Changed["reached"]> {
  for (const name of names) await client.query(`DELETE FROM ${schema}.${name}`);
  let reached: Changed["reached"] | null = null;
  do {
    const page: Changed | null = at.changes(reached);
    if (page === null) throw new Error("the tables cannot be read from their beginning");
    reached = await write(client, page);
  } while (reached.key !== undefined);
  return reached;
}

async function write(client: Client, { changes, reached }: Changed): Promise<Changed["reached"]> {
  for (const name of names) {
    const ofTable = changes.filter(({ table }) => table === name);
    if (ofTable.length === 0) continue;
    const ids = ofTable.map(({ id }) => id);
    await client.query(`DELETE FROM ${schema}.${name} WHERE id = ANY ($1)`, [ids]);
    const rows = ofTable.map(toRecord).filter((row) => row !== null);
    await client.query(
      `INSERT INTO ${schema}.${name} SELECT * FROM jsonb_populate_recordset(NULL::${schema}.${name}, $1)`,
      [toPostgresJson(rows)],
    );
  }
  return reached;
}
