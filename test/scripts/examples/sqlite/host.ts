/** A host that runs the SQLite example on real files, and decides when each of its calls arrives and is answered. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { protect } from "../../../../scripts/examples/sqlite/protect.ts";
import { createSwap } from "../../../../scripts/examples/sqlite/register.ts";
import { temporaryFolder } from "../../../support/folders.ts";

export type Host = ReturnType<typeof createHost>;
export type App = ReturnType<Host["start"]>;

/** What a caller can get in the place of a confirmed response. */
export const mishaps = {
  lost: () => Promise.reject(new TypeError("fetch failed")),
  budget: async () => Response.json({ code: 8 }, { status: 429 }),
  outage: async () => Response.json({ code: 4 }, { status: 504 }),
  forkSucceeds: async () => Response.json({ succeeded: true }),
  forkFails: async () => Response.json({ responses: [{ response_range: {} }] }),
};

export function createHost() {
  const folder = temporaryFolder();
  const keys = new Map<string, string>();
  /** Every request so far. Each may arrive at any later time. */
  const requests: string[] = [];
  let fileCount = 0;

  function execute(body: string): Response {
    const { compare, success } = JSON.parse(body);
    const { key, value: next } = success[0].request_put;
    const value = keys.get(key);
    const headers = { anchored: "0" };
    if (value === compare[0].value) {
      keys.set(key, next);
      return Response.json({ succeeded: true }, { headers });
    }
    const range = value === undefined ? {} : { kvs: [{ value }] };
    return Response.json({ responses: [{ response_range: range }] }, { headers });
  }

  /** @returns the path of a copy, or of a missing file */
  function createFile(original?: string): string {
    fileCount += 1;
    const file = join(folder, `${fileCount}.db`);
    if (original !== undefined) copyFileSync(original, file);
    return file;
  }

  function start(file: string, adopt?: string) {
    const database = new DatabaseSync(file);
    const calls: { body: string; respond: (response: Promise<Response>) => void }[] = [];
    const swap = createSwap({
      endpoint: "http://127.0.0.1",
      recoveries: 0,
      report: () => undefined,
      pause: async () => undefined,
      fetch: (_url, init) =>
        new Promise((respond) => {
          requests.push(String(init?.body));
          calls.push({ body: String(init?.body), respond });
        }),
    });
    const starting = protect(database, { name: "test", swap, adopt });
    starting.catch(() => undefined);
    // No power is cut here, and the disk would take most of the time.
    database.exec("PRAGMA synchronous = OFF");

    /** Lets the waiting call arrive, or gives it another response. */
    async function respond(mishap?: keyof typeof mishaps): Promise<void> {
      const call = calls.shift();
      call?.respond(mishap ? mishaps[mishap]() : Promise.resolve(execute(call.body)));
      await settle();
    }

    return {
      file,
      database,
      starting,
      respond,
      readToken: () =>
        String(Object.values(database.prepare("SELECT current FROM rollback_tokens").get() ?? {})),
      /** @returns all entries so far */
      async append(entry: string, beforeCommit?: () => void): Promise<string> {
        const transact = await starting;
        return await transact(() => {
          database.exec("CREATE TABLE IF NOT EXISTS log AS SELECT '' AS entries");
          const row = database
            .prepare("UPDATE log SET entries = entries || ? RETURNING *")
            .get(entry);
          beforeCommit?.();
          return String(Object.values(row ?? {}));
        });
      },
      /** Confirms all calls. */
      async finish<Result>(result: Promise<Result>): Promise<Result> {
        result.catch(() => undefined);
        await settle();
        while (calls.length > 0) await respond();
        return await result;
      },
      /** The app gets no further response, and loses an open transaction. */
      kill(): void {
        calls.length = 0;
        if (database.isOpen) database.close();
      },
    };
  }

  return { requests, execute, createFile, start };
}

/** Lets every app run until it waits for its host. */
export function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
