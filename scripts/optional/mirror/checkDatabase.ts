/** Checks the PostgreSQL database in which members keep a mirror of events and jobs. It changes nothing there. */
import { connect, MissingPasswordError } from "../../../node/src/optional/mirror/connect.ts";
import { schema } from "../../../node/src/optional/mirror/layout.ts";
import {
  type DatabaseOptions,
  type Diagnosis,
  doubtful,
  failure,
  healthy,
  unjudged,
} from "../../diagnoses/diagnosis.ts";
import { describeError } from "../../lib/failure.ts";

const check = "database";
const privilegesQuery = `SELECT
  current_setting('transaction_read_only') = 'on' AS "isReadOnly",
  has_database_privilege(current_database(), 'CREATE') AS "mayCreate",
  (SELECT has_table_privilege(c.oid, 'INSERT') AND has_schema_privilege(n.oid, 'USAGE')
     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
     WHERE n.nspname = '${schema}' AND c.relname = 'mirror') AS "mayWrite"`;

/** @param url may include the password, so only its host and port appear in messages */
export async function checkDatabase(
  url: string,
  { timeoutMs, isBesideNodes, mayLackPassword }: DatabaseOptions,
): Promise<readonly Diagnosis[]> {
  const { Client, DatabaseError } = await import("pg");
  const client = new Client({
    connectionString: url,
    connectionTimeoutMillis: timeoutMs,
    query_timeout: timeoutMs,
  });
  // Ignore the error event, because the pending query fails with the same error.
  client.on("error", () => undefined);
  const hostAndPort = `${client.host}:${client.port}`;
  try {
    await connect(client);
    const [{ isReadOnly, mayCreate, mayWrite }] = (await client.query(privilegesQuery)).rows;
    if (isReadOnly)
      return [failure(check, `${hostAndPort} is read-only`, "name the primary in DATABASE_URL")];
    if (!(mayWrite ?? mayCreate)) {
      const remedy = `grant it CREATE on the database, and the tables of the schema ${schema}`;
      return [failure(check, `${client.user} may not write the mirror at ${hostAndPort}`, remedy)];
    }
    if (mayWrite === null)
      return [healthy(check, `${hostAndPort} is writable, and has no mirror yet`)];
    const [row] = (await client.query(`SELECT revision FROM ${schema}.mirror`)).rows;
    return [healthy(check, `${hostAndPort} has the mirror up to revision ${row?.revision ?? 0}`)];
  } catch (error) {
    const problem = `${hostAndPort}: ${describeError(error)}`;
    const lacksPassword = error instanceof MissingPasswordError;
    if (lacksPassword && mayLackPassword)
      return [unjudged(check, problem, "only the owner's members need it")];
    if (error instanceof DatabaseError || lacksPassword || isBesideNodes) {
      return [failure(check, problem, "check DATABASE_URL and DATABASE_PASSWORD")];
    }
    return [doubtful(check, problem, "that is fine if only the members can reach it")];
  } finally {
    await client.end().catch(() => undefined);
  }
}
