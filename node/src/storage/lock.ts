/**
 * Allows only one process per data directory.
 *
 * Node has no call for file locks, but it includes SQLite, which uses POSIX record locks. These locks are released when
 * their process ends for any reason, and work between containers that share a volume on one kernel. The file is only
 * locked and never written, so it stays empty.
 *
 * Safety assumes: nothing else in this process opens `lock`. Closing any descriptor of a file drops the process's POSIX
 * locks on it.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { StorageError } from "./faults.ts";

export type DirectoryLock = { release(): void };

const sqliteBusy = 5;
// Keeps the databases from being garbage-collected, which would close them and release their locks.
const openLocks = new Set<DatabaseSync>();

/** @throws StorageError storage.locked with the holder's name; storage.unusable */
export function lockDirectory(directory: string): DirectoryLock {
  const path = join(directory, "lock");
  const holderPath = join(directory, "lock.holder");
  const database = acquire(path, directory, holderPath);
  openLocks.add(database);
  writeHolder(holderPath);
  return {
    release() {
      openLocks.delete(database);
      rmSync(holderPath, { force: true });
      database.close();
    },
  };
}

function acquire(path: string, directory: string, holderPath: string): DatabaseSync {
  let database: DatabaseSync | null = null;
  try {
    database = new DatabaseSync(path);
    database.exec("PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
    return database;
  } catch (error) {
    database?.close();
    if (!(error instanceof Error)) throw error;
    if ("errcode" in error && error.errcode === sqliteBusy) {
      const holder = readHolder(holderPath);
      throw new StorageError(
        { code: "storage.locked", directory, holder },
        `${directory} is in use by ${holder}: stop it, or choose another directory`,
        { cause: error },
      );
    }
    throw new StorageError(
      { code: "storage.unusable", path, reason: error.message },
      `cannot lock ${path}, which should be an empty file: ${error.message}`,
      { cause: error },
    );
  }
}

/** Written for the error message of a second process. A full disk must not prevent the start. */
function writeHolder(path: string): void {
  try {
    writeFileSync(path, `process ${process.pid} on host ${hostname()}`);
  } catch {
    rmSync(path, { force: true });
  }
}

function readHolder(path: string): string {
  try {
    return readFileSync(path, "utf8").slice(0, 200);
  } catch {
    return "another process";
  }
}
