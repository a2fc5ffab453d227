/**
 * Copies events, jobs and workers to PostgreSQL, so that they can be queried with SQL. The copy can be deleted at any
 * time.
 *
 * The cluster never waits for the database. While the database is unreachable, members keep retrying, and no data is
 * lost because it is all in the replicated state.
 */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import { type At, service } from "../../framework/service.ts";
import { connect, MissingPasswordError } from "./connect.ts";
import { copyNextBatch } from "./copy.ts";
import { fields, schema } from "./layout.ts";

const pollIntervalMs = 1_000;
/** A member without the password asks again only in case the database has stopped requiring one. */
const missingPasswordPauseMs = 3_600_000;
/** The timeout for a database that is connected, but does not respond. */
const queryTimeoutMs = 60_000;

/** @param databaseUrl includes the password, so it never appears in messages */
export function createMirrorService(databaseUrl: string) {
  const mirror = service("mirror", fields).restored(({ origin }) => {
    // Under the same contract the copy is rebuilt, because the restore has compacted the changes since its position.
    if (origin.isSameContract || origin.contract === null) return [];
    return [
      `If DATABASE_URL names the old cluster's database, its copy is not updated until you run \`DROP SCHEMA ${schema} CASCADE\` there. The members then write it again.`,
    ];
  });
  return mirror.daemon("copy", async (context) => {
    let lastLogged = "";
    const reportProblem = context.dependsOn(
      "database",
      "its copy of events, jobs and workers falls behind",
    );
    const onCopied = () => {
      reportProblem(null);
      lastLogged = "";
    };
    for (;;) {
      const error = await copyContinuously(context, databaseUrl, onCopied).catch(
        (caught: unknown) => caught,
      );
      context.signal.throwIfAborted();
      const reason = getErrorMessage(error);
      if (error instanceof MissingPasswordError) {
        reportProblem(null);
        context.warn({ reason }, "this member leaves copying to the database to the others");
        await pause(missingPasswordPauseMs, undefined, { signal: context.signal });
        continue;
      }
      reportProblem(reason);
      if (reason !== lastLogged)
        context.warn(
          { reason },
          "copying to the database of DATABASE_URL failed, and will be retried",
        );
      lastLogged = reason;
      await pause(pollIntervalMs, undefined, { signal: context.signal });
    }
  });
}

/** Runs until the database fails. */
async function copyContinuously(
  context: At<typeof fields>,
  connectionString: string,
  onCopied: () => void,
): Promise<never> {
  const { Client } = await import("pg");
  const client = new Client({
    connectionString,
    application_name: "dstack-cluster",
    connectionTimeoutMillis: 10_000,
    query_timeout: queryTimeoutMs,
  });
  // Ignore the error event, because the next query fails with the same error.
  client.on("error", () => undefined);
  try {
    await connect(client);
    for (;;) {
      const hasMore = await copyNextBatch(client, context);
      onCopied();
      if (!hasMore) await pause(pollIntervalMs, undefined, { signal: context.signal });
    }
  } finally {
    client.end().catch(() => undefined);
  }
}
