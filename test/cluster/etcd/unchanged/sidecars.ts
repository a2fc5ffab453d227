/** Sidecars with a namespace on a cluster in the production shape, and what a program behind them has to survive. */
import { request } from "node:https";
import { json } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "vitest";
import { waitForResponse } from "../../../../node/src/lib/httpResponse.ts";
import type { Cluster } from "../../../../scripts/local/clusterType.ts";
import { leaderPosition, setProvider } from "../../../support/cluster.ts";

export const patience = { timeout: 240_000, interval: 250 };

/** A program that keeps writing behind its sidecars. */
export type Program = {
  /** Resolves once it has stored more data. */
  expectProgress(): Promise<void>;
  /** Stops the writes, and checks what was stored. */
  finish(): Promise<void>;
};

/** Two replicas of one app. */
export async function startSidecars(cluster: Cluster, app: string, firstNumber: number) {
  const start = (number: number) => cluster.startSidecar({ number, app, roles: [] });
  return [await start(firstNumber), await start(firstNumber + 1)] as const;
}

/**
 * Kills the leader. Then one provider fails, and all members restart in turn, so that the sidecars have to verify each of
 * them without it.
 *
 * @param expectProgress resolves once the program has stored more data
 */
export async function injectFaults(
  cluster: Cluster,
  expectProgress: () => Promise<void>,
): Promise<void> {
  await expectProgress();
  const leader = await leaderPosition(cluster);
  await cluster.kill(leader, "SIGKILL");
  await expectProgress();
  await cluster.restart(leader);
  await cluster.waitUntilServing(patience.timeout);

  await setProvider(cluster, 1, "hangs");
  for (const position of cluster.positions()) {
    await cluster.kill(position, "SIGTERM");
    await cluster.restart(position);
    await cluster.waitUntilServing(patience.timeout);
    await expectProgress();
  }
}

/** Root sees that each app has keys, but finds none of them, under any prefix. */
export async function expectHiddenFromRoot(cluster: Cluster, appCount = 1): Promise<void> {
  async function call(path: string, body?: object, authorization = "") {
    const method = body === undefined ? "GET" : "POST";
    const options = { method, headers: { authorization }, rejectUnauthorized: false };
    const outgoing = request(`${cluster.nodes[0]?.url}${path}`, options);
    return await json(await waitForResponse(outgoing.end(JSON.stringify(body))));
  }
  const login = { name: "root", password: cluster.rootPassword };
  const { token } = (await call("/v3/auth/authenticate", login)) as { token: string };
  const range = (key: string, end: string) =>
    call("/v3/kv/range", { key: btoa(key), range_end: btoa(end) }, token);

  const all = await range("\0", "\0");
  expect(all).toHaveProperty("header");
  expect(all).not.toHaveProperty("kvs");
  const { owners } = (await call("/@cluster/private", undefined, token)) as {
    owners: { prefix: string; keys: number }[];
  };
  expect(owners).toHaveLength(appCount);
  for (const { prefix, keys } of owners) {
    expect(keys).toBeGreaterThan(0);
    const denied = { error: "etcdserver: permission denied" };
    expect(await range(prefix, `${prefix}\xff`)).toMatchObject(denied);
  }
}

/** Calls `write` with one number after another, and remembers those that succeeded. */
export function startWriter(write: (number: number) => Promise<boolean>) {
  const acknowledged: number[] = [];
  let isStopping = false;
  const running = (async () => {
    for (let number = 1; !isStopping; number += 1) {
      if (await write(number).catch(() => false)) acknowledged.push(number);
      await pause(200);
    }
  })();
  return {
    async expectProgress(): Promise<void> {
      const before = acknowledged.length;
      await expect.poll(() => acknowledged.length, patience).toBeGreaterThan(before + 5);
    },
    /** @returns the numbers that were acknowledged */
    async stop(): Promise<readonly number[]> {
      isStopping = true;
      await running;
      return acknowledged;
    },
  };
}
