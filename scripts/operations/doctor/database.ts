/** Checks the PostgreSQL database in which members keep a mirror of events and jobs. It changes nothing there. */
import { schema } from "../../../node/src/services/mirror/layout.ts";
import { reasonOf } from "../../lib/failure.ts";
import { type Diagnosis, doubtful, ill, well } from "./diagnosis.ts";

export type DatabaseOptions = {
  readonly timeoutMs: number;
  /** Whether this machine has the nodes' network. Elsewhere a database may rightly be out of reach. */
  readonly isBesideNodes: boolean;
};

const check = "database";
const question = `SELECT
  current_setting('transaction_read_only') = 'on' AS "isReadOnly",
  has_database_privilege(current_database(), 'CREATE') AS "mayCreate",
  (SELECT has_table_privilege(c.oid, 'INSERT') AND has_schema_privilege(n.oid, 'USAGE')
     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
     WHERE n.nspname = '${schema}' AND c.relname = 'mirror') AS "mayWrite"`;

/** @param url includes the password, so only its host appears in messages */
export async function lookAtDatabase(
  url: string,
  { timeoutMs, isBesideNodes }: DatabaseOptions,
): Promise<readonly Diagnosis[]> {
  const { Client, DatabaseError } = await import("pg");
  const client = new Client({
    connectionString: url,
    connectionTimeoutMillis: timeoutMs,
    query_timeout: timeoutMs,
  });
  // The query fails with the same error.
  client.on("error", () => undefined);
  const place = `${client.host}:${client.port}`;
  try {
    await client.connect();
    const [{ isReadOnly, mayCreate, mayWrite }] = (await client.query(question)).rows;
    if (isReadOnly)
      return [ill(check, `${place} is read-only`, "name the primary in DATABASE_URL")];
    if (!(mayWrite ?? mayCreate)) {
      const remedy = `grant it CREATE on the database, and the tables of the schema ${schema}`;
      return [ill(check, `${client.user} may not write the mirror at ${place}`, remedy)];
    }
    if (mayWrite === null) return [well(check, `${place} takes the mirror, and has none yet`)];
    const [row] = (await client.query(`SELECT revision FROM ${schema}.mirror`)).rows;
    return [well(check, `${place} has the mirror up to revision ${row?.revision ?? 0}`)];
  } catch (error) {
    const found = `${place}: ${reasonOf(error)}`;
    if (error instanceof DatabaseError || isBesideNodes) {
      return [ill(check, found, "check DATABASE_URL and DATABASE_PASSWORD")];
    }
    return [doubtful(check, found, "that is fine if only the members can reach it")];
  } finally {
    await client.end().catch(() => undefined);
  }
}
