/** Compares what today's members serve with what a release has stored. */
import { expect } from "vitest";
import { newestVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { type Client, call, callEtcd, send, signIn } from "./client.ts";
import { parts } from "./sample.ts";
import {
  type Keys,
  readAccess,
  readHistory,
  readKeys,
  readKeysBelow,
  readLeases,
  readQueries,
  type Stored,
} from "./stored.ts";

/** The members go on following the chain, so they change these rows. */
const chainRows = /^dstack-cluster\/(events|governance)\//;

/** Everything is there, down to each revision of the history. */
export async function expectWholeStore(root: Client, stored: Stored): Promise<void> {
  expect(await readKeys(root, stored.revision)).toEqual(stored.keys);
  expect(await readHistory(root, stored.revision)).toEqual(stored.history);
  expect(withoutChainRows(await readKeys(root))).toEqual(withoutChainRows(stored.keys));
  await expectAllButKeys(root, stored);
}

/** A backup has no history, and a restore raises the revisions that the new cluster has used. */
export async function expectRestoredStore(root: Client, stored: Stored): Promise<void> {
  const keys = withoutRevisions(await readKeys(root));
  expect(keys).toMatchObject(withoutRevisions(withoutChainRows(stored.keys)));
  await expectAllButKeys(root, stored);
}

async function expectAllButKeys(root: Client, stored: Stored): Promise<void> {
  // A command that was applied again would get another response, or change a query's.
  for (const command of stored.commands)
    expect(await call(root, command), command.route).toMatchObject(command.response);
  expect(await readQueries(root, Object.keys(stored.queries))).toEqual(stored.queries);
  expect(await readLeases(root)).toEqual(stored.leases);
  expect(await readAccess(root)).toEqual(stored.access);
}

/** Each user's password still works, and its role still limits it. */
export async function expectUsersSignIn(url: string, stored: Stored): Promise<void> {
  await expect(readKeys({ url })).rejects.toThrow("user name is empty");
  for (const part of parts) {
    const user = await signIn(url, part);
    expect(await readKeysBelow(user, `${part}/`)).toEqual(selectBelow(stored.keys, `${part}/`));
    const put = callEtcd(user, "kv/put", { key: btoa(`${part}/new`) });
    await expect(put).rejects.toThrow("permission denied");
  }
}

export async function waitForNewestVersion(root: Client): Promise<void> {
  await expect
    .poll(async () => (await send(root, { route: "GET /metrics" })).text())
    .toContain(`dstack_cluster_version ${newestVersion}\n`);
}

/** The keys with that prefix, which is left out. */
export function selectBelow(keys: Keys, prefix: string): Keys {
  return Object.fromEntries(
    Object.entries(keys)
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, line]) => [key.slice(prefix.length), line]),
  );
}

export function withoutChainRows(keys: Keys): Keys {
  return Object.fromEntries(Object.entries(keys).filter(([key]) => !chainRows.test(key)));
}

export function withoutRevisions(keys: Keys): Keys {
  return cutLines(keys, /^created \d+, modified \d+, /);
}

export function valuesOnly(keys: Keys): Keys {
  return cutLines(keys, /^[^:]*: /);
}

function cutLines(keys: Keys, start: RegExp): Keys {
  return Object.fromEntries(
    Object.entries(keys).map(([key, line]) => [key, line.replace(start, "")]),
  );
}
