/** Finds Debian's PostgreSQL, and starts a server for a test. */
import { execFileSync } from "node:child_process";
import { chownSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "pg";
import { type RunningProcess, startProcess } from "./processes.ts";

const superuser = "postgres";
const packages = "/usr/lib/postgresql";

export type Postgres = {
  readonly binDir: string;
  /** Empty: the user who runs the test. */
  readonly user: { readonly uid?: number; readonly gid?: number };
};

/** @returns the reason if PostgreSQL cannot run here */
export function findPostgres(): Postgres | string {
  let versions: string[] = [];
  try {
    versions = readdirSync(packages);
  } catch {
    // The folder does not exist if PostgreSQL is not installed.
  }
  const newest = versions.toSorted((a, b) => Number(a) - Number(b)).at(-1);
  if (newest === undefined) return `PostgreSQL is not installed: expected it in ${packages}`;
  const binDir = join(packages, newest, "bin");
  try {
    const readId = (kind: string) => Number(execFileSync("id", [kind, superuser]));
    const user = process.getuid?.() === 0 ? { uid: readId("-u"), gid: readId("-g") } : {};
    execFileSync(join(binDir, "postgres"), ["--version"], { ...user, stdio: "ignore" });
    return { binDir, user };
  } catch {
    return `PostgreSQL refuses root, and cannot be run as the user ${superuser}`;
  }
}

export type Server = {
  readonly url: string;
  query(sql: string): Promise<readonly Readonly<Record<string, unknown>>[]>;
  /** Starts with an empty database, as after installation. */
  begin(): Promise<void>;
  /** Deletes the server and all its data. */
  throwAway(): Promise<void>;
};

/** A server that has not been started yet. @param port on 127.0.0.1 */
export function createServer({ binDir, user }: Postgres, port: number): Server {
  const password = "hunter2";
  const url = `postgres://${superuser}:${password}@127.0.0.1:${port}/${superuser}`;
  let running: RunningProcess | null = null;
  let folder = "";
  return {
    url,
    async query(sql) {
      const client = new Client({ connectionString: url });
      await client.connect();
      try {
        return (await client.query(sql)).rows;
      } finally {
        await client.end();
      }
    },
    async begin() {
      folder = mkdtempSync(join(tmpdir(), "dstack-cluster-postgres-"));
      const secret = join(folder, "password");
      writeFileSync(secret, password);
      for (const path of [folder, secret]) {
        if (user.uid !== undefined) chownSync(path, user.uid, user.gid ?? user.uid);
      }
      const data = join(folder, "data");
      const init = [
        "--encoding=UTF8",
        "-D",
        data,
        "-U",
        superuser,
        "-A",
        "scram-sha-256",
        "--pwfile",
        secret,
        "-N",
      ];
      execFileSync(join(binDir, "initdb"), init, { ...user, cwd: folder, stdio: "ignore" });
      running = await startProcess({
        command: join(binDir, "postgres"),
        args: ["-D", data, "-p", `${port}`, "-k", folder, "-h", "127.0.0.1", "-F"],
        ready: /ready to accept connections/,
        user,
      });
    },
    async throwAway() {
      await running?.stop("SIGQUIT");
      running = null;
      if (folder !== "") rmSync(folder, { recursive: true, force: true });
    },
  };
}
