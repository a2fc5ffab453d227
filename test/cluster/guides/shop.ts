/** An app that writes, watches and holds a lock all the time. Its client has the default settings, and the app records each call that fails. */
import { setTimeout as pause } from "node:timers/promises";
import { Etcd3 } from "etcd3";
import { expect } from "vitest";

export type Shop = Awaited<ReturnType<typeof startShop>>;

const writeEveryMs = 100;

/** @param url of its sidecar */
export async function startShop(url: string) {
  const client = new Etcd3({ hosts: url });
  const failedWrites: string[] = [];
  const watchErrors: unknown[] = [];
  const written: string[] = [];
  const watched = new Set<string>();
  let isStopped = false;
  let lastTurn: Promise<unknown> = Promise.resolve();

  function inTurn(act: () => Promise<unknown>): Promise<unknown> {
    const turn = lastTurn.then(act);
    lastTurn = turn.catch(() => undefined);
    return turn;
  }

  function noteFailure(error: unknown): void {
    failedWrites.push(`${new Date().toISOString()} ${error}`);
  }

  async function keepWriting(first: number): Promise<void> {
    while (!isStopped) {
      const number = first + written.length;
      const key = `orders/${number}`;
      await inTurn(() =>
        client
          .put(key)
          .value(number)
          .then(() => written.push(key), noteFailure),
      );
      await pause(writeEveryMs);
    }
  }

  const readLock = async () => (await client.get("till").exec()).kvs;
  const listOrders = () => client.getAll().prefix("orders/").keys();
  const lock = await client.lock("till").acquire();
  const heldLock = await readLock();
  const watcher = await client.watch().prefix("orders/").create();
  watcher.on("put", ({ key }) => watched.add(key.toString()));
  watcher.on("error", (error) => watchErrors.push(error));
  const foundOrders = await listOrders();
  const writing = keepWriting(foundOrders.length);

  return {
    /** The keys that earlier versions have left. */
    foundOrders,
    written,
    /** Acts while no write is in flight. */
    betweenWrites: inTurn,
    /** For a step in which writes may fail. @returns their errors, which the next check leaves out */
    takeFailedWrites: () => failedWrites.splice(0),
    /** Checks the time since the last call. */
    async expectUndisturbed(): Promise<void> {
      const before = [...written];
      await expect.poll(() => written.length).toBeGreaterThan(before.length);
      expect(failedWrites.splice(0)).toEqual([]);
      expect(watchErrors).toEqual([]);
      await expect.poll(() => before.filter((key) => !watched.has(key))).toEqual([]);
      const stored = new Set(await listOrders());
      expect(before.filter((key) => !stored.has(key))).toEqual([]);
      expect(await readLock()).toEqual([heldLock[0]]);
    },
    /** Ends the app as a crash would, and frees its lock for the next one. */
    async abandon(): Promise<void> {
      isStopped = true;
      await writing;
      // The lease may have ended already.
      await Promise.allSettled([lock.release()]);
      await client
        .delete()
        .key("till")
        .exec()
        .finally(() => client.close());
    },
    async stop(): Promise<void> {
      isStopped = true;
      await writing;
      await Promise.all([watcher.cancel(), lock.release()]).finally(() => client.close());
    },
  };
}
