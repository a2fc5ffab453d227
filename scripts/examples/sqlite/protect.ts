/**
 * Protects a SQLite file from rollbacks and clones.
 *
 * Each commit also stores a new random token, and the last confirmed one. The app then swaps a key of the cluster from the
 * confirmed token to the newest, and only then releases the results. So the file is at most one swap ahead of the key,
 * and a start repeats that swap. Any other token in the key means that another copy of the file has gone further.
 * A counter would not do, because two copies can reach the same number with different contents.
 *
 * Safety assumes: the host can replace the file with an earlier one, but can neither edit it nor mix pages of two versions.
 */
import { randomUUID } from "node:crypto";
import type { DatabaseSync } from "node:sqlite";
import { setTimeout as pause } from "node:timers/promises";
import { isAsyncFunction } from "node:util/types";
import type { Swap } from "./register.ts";

/**
 * Runs `work` in a transaction, and holds its result or error until no host can undo it. Use it for reads too.
 * `work` must be synchronous, and have no effect outside the database. An error undoes only its own transaction.
 */
export type Transact = <Result>(
  work: () => Result extends PromiseLike<unknown> ? never : Result,
) => Promise<Result>;

export type ProtectOptions = {
  /** Each of an app's databases needs its own name, in ASCII. */
  readonly name: string;
  readonly swap: Swap;
  /** Begins a new history at the file that has this token, instead of at an empty one. It must be measured. */
  readonly adopt?: string | undefined;
};

/** The app must exit. Its transactions that were waiting may or may not have taken effect. */
export class StaleFileError extends Error {
  override readonly name = "StaleFileError";
}

type Tokens = { readonly previous: string; readonly current: string };
type Job = {
  /** @returns a function that releases the result */
  run(): () => void;
  reject(error: unknown): void;
};

const noToken = "none";
const retryMs = 100;
const endedEarly =
  "transact: the work went on after its transaction had ended, so its later writes stay: expected it to throw SQLite's error, and to run no COMMIT or ROLLBACK";
const changedByOthers =
  "another instance of the app has written to this file, or the file was replaced. Only one instance can run at a time: stop the other before you start this one.";
const notSynchronous =
  "transact: expected a synchronous function that returns plain data, because later work would be unprotected";

/** Resolves once the file is known to be the newest, and all other copies are fenced. @throws StaleFileError */
export async function protect(database: DatabaseSync, options: ProtectOptions): Promise<Transact> {
  const { name, swap, adopt: firstToken = noToken } = options;
  const key = `sqlite/${name}/${firstToken}`;
  const waiting: Job[] = [];
  let lastBatch = Promise.resolve();
  let tokens = prepareFile(database);
  // The first commit names the key as its predecessor, so no file of another history can create that key.
  let confirmed = key;

  async function confirm({ previous, current }: Tokens): Promise<void> {
    const found = await swap(key, previous === key ? null : previous, current);
    if (found !== current) throw new StaleFileError(explainLostSwap(database, current));
    confirmed = current;
  }

  function commit<Result>(work: () => Result): Result {
    const next = { previous: confirmed, current: randomUUID() };
    const result = runTransaction(database, tokens.current, next, work);
    tokens = next;
    return result;
  }

  async function runBatch(): Promise<void> {
    const jobs = waiting.splice(0);
    if (jobs.length === 0) return;
    const outcomes = jobs.map(runJob);
    // After a failure, one more commit follows. Errors need a new token too, and a commit that has failed may still reach
    // the file, which the app would then refuse.
    while (outcomes.some(({ isCommitted }) => !isCommitted)) {
      try {
        commit(() => undefined);
        break;
      } catch (error) {
        if (error instanceof StaleFileError) throw error;
        // The file is locked or cannot be written, which reveals nothing about its contents.
        if (!outcomes.some(({ isCommitted }) => isCommitted))
          return jobs.forEach((job) => void job.reject(error));
        await pause(retryMs);
      }
    }
    await confirm(tokens);
    for (const { release } of outcomes) release();
  }

  function transact<Result>(work: () => Result): Promise<Result> {
    if (isAsyncFunction(work)) return Promise.reject(new TypeError(notSynchronous));
    return new Promise((resolve, reject) => {
      waiting.push({ run: () => resolve.bind(null, commit(work)), reject });
      // One batch is in flight at a time, and none runs once the file is stale.
      lastBatch = lastBatch.then(runBatch);
      lastBatch.catch(reject);
    });
  }

  // The last run may have ended between its commit and its swap.
  if (tokens.current !== firstToken) await confirm(tokens);
  // A clone has the same token, until this replaces it.
  await transact(() => undefined);
  return transact;
}

function prepareFile(database: DatabaseSync): Tokens {
  // If a power cut lost a commit after its swap, the app would refuse its own file.
  database.exec(`
    PRAGMA synchronous = EXTRA;
    CREATE TABLE IF NOT EXISTS rollback_tokens AS SELECT '${noToken}' AS previous, '${noToken}' AS current;
  `);
  return readTokens(database);
}

function readTokens(database: DatabaseSync): Tokens {
  return database.prepare("SELECT previous, current FROM rollback_tokens").get() as Tokens;
}

function explainLostSwap(database: DatabaseSync, token: string): string {
  try {
    if (readTokens(database).current !== token) return changedByOthers;
  } catch {
    // The other instance holds the file's lock.
    return changedByOthers;
  }
  return `this is not the newest file (its token is ${token}): it is old or empty, or a clone has taken over. Start the app with the newest file.`;
}

/** An error is held like a result, because it also reveals what the file contains. */
function runJob(job: Job): { readonly isCommitted: boolean; readonly release: () => void } {
  try {
    return { isCommitted: true, release: job.run() };
  } catch (error) {
    if (error instanceof StaleFileError) throw error;
    return { isCommitted: false, release: () => job.reject(error) };
  }
}

function runTransaction<Result>(
  database: DatabaseSync,
  expected: string,
  next: Tokens,
  work: () => Result,
): Result {
  database.exec("BEGIN IMMEDIATE");
  try {
    const { changes } = database
      .prepare("UPDATE rollback_tokens SET previous = ?, current = ? WHERE current = ?")
      .run(next.previous, next.current, expected);
    if (changes !== 1) throw new StaleFileError(changedByOthers);
    const result = requireFinished(work());
    if (!database.isTransaction) throw new Error(endedEarly);
    database.exec("COMMIT");
    return result;
  } finally {
    if (database.isTransaction) database.exec("ROLLBACK");
  }
}

function requireFinished<Result>(result: Result): Result {
  // Its outcome comes too late, and must not end the process.
  if (result instanceof Promise) result.catch(() => undefined);
  const { then, next } = Object(result);
  if (typeof then === "function" || typeof next === "function") throw new TypeError(notSynchronous);
  return result;
}
