/** The tables in PostgreSQL, and the format of their rows. */
import type { Change } from "../../framework/changeTypes.ts";
import { onChain } from "../../services/events/tables.ts";
import { displayStatus, jobTables } from "../jobs/tables.ts";

/** Keyed by the tables' names in PostgreSQL. */
export const fields = {
  events: onChain.chainEvents,
  jobs: jobTables.jobs,
  job_events: jobTables.history,
  workers: jobTables.workers,
  reputation: jobTables.reputation,
};

/** A schema of its own, so that the rest of the database is never touched. */
export const schema = "dstack_cluster";

/** The columns besides `id`, which is the row's id in the cluster. Fields without a column are left out. */
const columns: { readonly [Name in keyof typeof fields]: string } = {
  events: `source text, nth bigint, name text, args jsonb, contract text, block bigint, block_hash text,
    transaction text, log_index bigint, state text, UNIQUE (source, nth)`,
  jobs: `number bigint, creator text, kind text, requirements jsonb, status text, worker text, attempt bigint,
    fence bigint, lease_ends timestamptz, ends timestamptz, progress float8, quality float8, last_error text,
    failed_by jsonb, result jsonb, exit_code bigint, deadline timestamptz, review_seconds bigint, priority bigint,
    min_reputation bigint, provider text, reward numeric, token text, chain jsonb, created timestamptz`,
  job_events: `job text, nth bigint, from_status text, to_status text, event text, by text, worker text,
    attempt bigint, error text, at timestamptz, UNIQUE (job, nth)`,
  workers: `kind text, verified boolean, reputation bigint, jobs_completed bigint, jobs_failed bigint,
    total_earnings jsonb, capabilities jsonb, contact text, active boolean, last_seen timestamptz,
    registered timestamptz`,
  reputation: `worker text, nth bigint, delta bigint, score bigint, reason text, quality float8, job text,
    at timestamptz, UNIQUE (worker, nth)`,
};

export const tableNames = Object.keys(columns) as readonly (keyof typeof columns)[];

/** Creates whatever is missing. */
export const createTablesSql = [
  `CREATE SCHEMA IF NOT EXISTS ${schema}`,
  `CREATE TABLE IF NOT EXISTS ${schema}.mirror (cluster text, revision bigint)`,
  ...tableNames.map(
    (name) =>
      `CREATE TABLE IF NOT EXISTS ${schema}.${name} (id text PRIMARY KEY, ${columns[name]})`,
  ),
].join(";\n");

/** The row as JSON, by its columns; null if it was deleted. */
export function toRecord(change: Change<typeof fields>): object | null {
  if (change.row === null) return null;
  return { id: change.id, ...toColumns(flattenRow(change)) };
}

function flattenRow(change: Change<typeof fields>): object {
  const [ownerId, nth] = change.id.split("/");
  if (change.row === null || change.table === "events" || change.table === "workers") {
    return change.row ?? {};
  }
  if (change.table === "job_events") {
    const { from, to, ...row } = change.row;
    return { ...row, job: ownerId, nth, fromStatus: from, toStatus: to };
  }
  if (change.table === "reputation") {
    const { reputation: score, ...row } = change.row;
    return { ...row, worker: ownerId, nth, score };
  }
  const { deadline, endsAt, ...row } = change.row;
  const times = { deadlineMs: deadline * 1_000, endsMs: endsAt * 1_000 };
  return { ...row, ...times, status: displayStatus(change.row) };
}

/** Converts field names to column names. For example, `leaseEndsMs` becomes the timestamp column `lease_ends`. */
function toColumns(row: object): object {
  return Object.fromEntries(
    Object.entries(row).map(([name, value]) => {
      const column = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
      if (!column.endsWith("_ms")) return [column, value];
      return [column.slice(0, -3), value === null ? null : formatTimestamp(value)];
    }),
  );
}

const timestampMsMax = Date.UTC(9999, 11, 31);

/** A job's creator may set a deadline beyond the year 9999, which is stored as infinity. */
function formatTimestamp(ms: number): string {
  return ms > timestampMsMax ? "infinity" : new Date(ms).toISOString();
}

/** JSON for PostgreSQL, whose texts can hold neither the character 0 nor lone surrogates. */
export function toPostgresJson(rows: readonly object[]): string {
  return JSON.stringify(rows).replace(/\\(u0000|ud[89a-f]..|.)/g, (match, escaped: string) =>
    escaped.length > 1 ? "\\ufffd" : match,
  );
}
