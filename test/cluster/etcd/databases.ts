/** Two PostgreSQL databases under Patroni, both from Debian's packages, in a separate folder. */
import { execFile, execFileSync, spawn } from "node:child_process";
import { chownSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import pg from "pg";
import { pollUntil } from "../../../scripts/lib/wait.ts";
import { findPostgres, type Postgres } from "../../support/postgres.ts";

const host = "127.0.0.1";
const superuser = "postgres";
const responseMsMax = 5_000;
const endMsMax = 10_000;
const execute = promisify(execFile);

export type Programs = Postgres;

/** @returns the programs, or why they cannot run here */
export function findPrograms(): Programs | string {
  try {
    execFileSync("patroni", ["--version"], { stdio: "ignore" });
  } catch {
    return "Patroni is not installed";
  }
  return findPostgres();
}

export type Database = {
  readonly name: string;
  start(): void;
  /** Ends Patroni and PostgreSQL at once, as if the machine failed. May be called again. */
  kill(): Promise<void>;
  /** Uses connections that stay open: a process for each statement would keep a core busy. */
  ask(sql: string): Promise<readonly unknown[]>;
  isPrimary(): Promise<boolean>;
  /** Whether it has everything committed and may take over, according to Patroni. */
  mayTakeOver(): Promise<boolean>;
  /** Patroni's output. */
  log(): string;
};

export type Databases = {
  readonly all: readonly Database[];
  /** Queries the database that accepts writes, found the way clients find it. */
  query(sql: string): Promise<string>;
};

export type Members = {
  /** Host and port of each member. */
  readonly hosts: readonly string[];
  readonly username: string;
  readonly password: string;
};

/** @param basePort the first of four ports in a row */
export function createDatabases(
  { binDir, user }: Programs,
  folder: string,
  {
    basePort,
    getMembers,
  }: { readonly basePort: number; readonly getMembers: (position: number) => Members },
): Databases {
  const instances = ["db1", "db2"].map((name, at) => {
    const dir = join(folder, name);
    mkdirSync(dir);
    return { name, dir, port: basePort + at, apiPort: basePort + 2 + at };
  });
  for (const path of [folder, ...instances.map(({ dir }) => dir)]) {
    if (user.uid !== undefined && user.gid !== undefined) chownSync(path, user.uid, user.gid);
  }

  async function query(sql: string): Promise<string> {
    const ports = instances.map(({ port }) => port);
    const hosts = ports.map(() => host).join(",");
    const target = `host=${hosts} port=${ports.join(",")} user=${superuser} dbname=postgres`;
    const { stdout } = await execute(
      join(binDir, "psql"),
      ["-XAtqc", sql, `${target} connect_timeout=2 target_session_attrs=read-write`],
      { timeout: responseMsMax },
    );
    return stdout.trim();
  }

  const all = instances.map((instance, position): Database => {
    const configFile = join(instance.dir, "patroni.yml");
    const logFile = join(instance.dir, "patroni.log");
    writeFileSync(configFile, JSON.stringify(createConfig(instance, binDir, getMembers(position))));
    let patroni: number | undefined;
    const killProcesses = () => {
      if (patroni !== undefined) signal(-patroni, "SIGKILL");
      patroni = undefined;
      const postmaster = findPostmasterPid(instance.dir);
      // It ends its own child processes, and writes nothing more.
      if (postmaster !== null) signal(postmaster, "SIGQUIT");
    };
    // An aborted run does not run the tests' cleanup.
    process.once("exit", killProcesses);
    const ask = createQueryFunction(instance.port);
    return {
      name: instance.name,
      ask,
      start() {
        const log = openSync(logFile, "a");
        const { PATH } = process.env;
        const env = { PATH, HOME: instance.dir, LC_ALL: "C.UTF-8" };
        // In a separate process group, together with the programs that it starts to create or copy a database.
        const options = { ...user, env, cwd: instance.dir, detached: true };
        patroni = spawn("patroni", [configFile], { ...options, stdio: ["ignore", log, log] }).pid;
      },
      async kill() {
        killProcesses();
        await pollUntil(() => findPostmasterPid(instance.dir) === null, endMsMax);
      },
      isPrimary: () =>
        ask("select pg_is_in_recovery()").then(
          ([isStandby]) => isStandby === false,
          () => false,
        ),
      mayTakeOver: () =>
        fetch(`http://${host}:${instance.apiPort}/synchronous`).then(
          ({ ok }) => ok,
          () => false,
        ),
      log: () => readFileSync(logFile, "utf8"),
    };
  });
  return { all, query };
}

/** @returns a function that gives the first column of a statement's rows */
function createQueryFunction(port: number): Database["ask"] {
  const pool = new pg.Pool({
    host,
    port,
    user: superuser,
    database: "postgres",
    connectionTimeoutMillis: 2_000,
    query_timeout: responseMsMax,
    allowExitOnIdle: true,
  });
  // Idle connections end with their database.
  pool.on("error", () => undefined);
  return async (text) => (await pool.query({ text, rowMode: "array" })).rows.map(([one]) => one);
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // The process has already ended.
  }
}

/** The pid file may be old, and its number may belong to another process now. */
function findPostmasterPid(dir: string): number | null {
  try {
    const [pid = ""] = readFileSync(join(dir, "data/postmaster.pid"), "utf8").split("\n");
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(dir) ? Number(pid) : null;
  } catch {
    return null;
  }
}

type Instance = {
  readonly name: string;
  readonly dir: string;
  readonly port: number;
  readonly apiPort: number;
};

function createConfig({ name, dir, port, apiPort }: Instance, binDir: string, members: Members) {
  const api = `${host}:${apiPort}`;
  const address = `${host}:${port}`;
  return {
    scope: "shop",
    name,
    restapi: { listen: api, connect_address: api },
    etcd3: members,
    bootstrap: {
      dcs: {
        ttl: 20,
        loop_wait: 2,
        // Allows for a busy machine: a primary steps down if it cannot renew its lock for this long.
        retry_timeout: 8,
        maximum_lag_on_failover: 1_048_576,
        // Committed writes are on the other one, too.
        synchronous_mode: true,
        postgresql: { use_pg_rewind: true },
      },
      initdb: ["data-checksums", { encoding: "UTF8" }, { auth: "trust" }],
      pg_hba: [`host all all ${host}/32 trust`, `host replication all ${host}/32 trust`],
    },
    postgresql: {
      listen: address,
      connect_address: address,
      data_dir: join(dir, "data"),
      bin_dir: binDir,
      authentication: {
        superuser: { username: superuser },
        replication: { username: "replicator" },
      },
      // Only processes end here, not machines, so written data survives without fsync.
      parameters: { unix_socket_directories: dir, fsync: "off" },
    },
  };
}
