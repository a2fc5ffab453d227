/** A program in a namespace sees an etcd of its own, and everything that it stores is private. */
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { paths } from "../../../../node/src/http/etcd/gatewayPaths.ts";
import { namespaceCalls } from "../../../../node/src/http/etcd/namespace/calls.ts";
import { namespaceStreams } from "../../../../node/src/http/etcd/namespace/streams.ts";
import { anyCall } from "../../../cluster/etcd/calls.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { app, below, otherApp, otherCode, prefix, put } from "../../../support/privateState.ts";
import { seed } from "../../../support/seed.ts";
import { base64, client, patience } from "./client.ts";

const namespaceApi = { calls: namespaceCalls, streams: namespaceStreams };
const everything = { key: base64("\0"), range_end: base64("\0") };

async function createStore() {
  const contractRoles = (name: string) => ([app, otherApp].includes(name) ? ["private"] : []);
  const store = loneStore({ contractRoles });
  function connect(caller: string | null, api?: typeof namespaceApi) {
    const { ask, listen } = client({ store }, caller, "", api);
    return {
      ask: (path: string, body: object) => ask(paths[path] ?? path, body),
      /** @returns the responses so far */
      listen(path: string, body: object): readonly object[] {
        const [responses, controller] = [[] as object[], new AbortController()];
        onTestFinished(() => controller.abort());
        const onResponse = (response: object) => responses.push(response) > 0;
        listen(paths[path] ?? path, body, controller.signal, onResponse).catch((error: Error) =>
          responses.push({ error: error.message }),
        );
        return responses;
      },
    };
  }
  return {
    connect,
    program: connect(app, namespaceApi),
    neighbour: connect(otherApp, namespaceApi),
    explicit: connect(app),
    anybody: connect(null),
  };
}

const listKeys = ({ kvs = [] }: { readonly kvs?: unknown }) =>
  (kvs as readonly { readonly key: string }[]).map(({ key }) => atob(key));

test("random calls get the responses of a store that has no other keys", async () => {
  const isOfKeys = ([path]: readonly [string, object]) => !/^auth|compaction/.test(path);
  const someCalls = fc.array(anyCall.filter(isOfKeys), { minLength: 30, maxLength: 30 });
  const property = fc.property(someCalls, async (calls) => {
    const { program, neighbour, anybody } = await createStore();
    const { anybody: alone } = await createStore();
    await neighbour.ask("kv/put", put("b", "the neighbour's"));
    await anybody.ask("kv/put", put("c", "public"));
    await anybody.ask("kv/put", put("e", "public, after the private keys"));
    // Ranges skip this key. Both stores are then at the same revision.
    for (const _ of [1, 2, 3]) await alone.ask("kv/put", put("dstack-cluster/hidden", ""));
    for (const [path, body] of calls) {
      const [response, expected] = await Promise.all(
        [program, alone].map(({ ask }) => ask(path, body).catch(String)),
      );
      expect(response, `${path} ${JSON.stringify(body)}`).toEqual(expected);
    }
  });
  await fc.assert(property, { seed, numRuns: 20, endOnFailure: true });
});

test("the keys are the app's private ones, also for the explicit prefix", async () => {
  const { program, neighbour, explicit, anybody } = await createStore();
  await program.ask("kv/put", put("/registry/secret", "1"));
  await explicit.ask("kv/put", put(`${prefix}earlier`, "2"));
  await neighbour.ask("kv/put", put("theirs", "3"));
  await anybody.ask("kv/put", put("public", "4"));
  expect(listKeys(await explicit.ask("kv/range", below(prefix)))).toEqual([
    `${prefix}/registry/secret`,
    `${prefix}earlier`,
  ]);
  const { prev_kvs } = await program.ask("kv/deleterange", { ...everything, prev_kv: true });
  expect(listKeys({ kvs: prev_kvs })).toEqual(["/registry/secret", "earlier"]);
  expect(listKeys(await neighbour.ask("kv/range", everything))).toEqual(["theirs"]);
  expect(listKeys(await anybody.ask("kv/range", everything))).toEqual(["public"]);
});

test.each([
  ["an app without the role", otherCode, "permission denied"],
  ["a user who is not an app", "root", "a namespace belongs to the app"],
  ["a caller without a login", null, "user name is empty"],
])("%s stores nothing through a namespace", async (_name, caller, problem) => {
  const { connect } = await createStore();
  await expect(connect(caller, namespaceApi).ask("kv/put", put("a", "1"))).rejects.toThrow(problem);
});

test.each(["", "\0"])("a watch from the key %j on reports only the app's keys", async (key) => {
  const { program, neighbour, anybody } = await createStore();
  await program.ask("kv/put", put("a", "1"));
  for (const { ask } of [neighbour, anybody]) await ask("kv/put", put("z", "other"));
  await program.ask("kv/deleterange", { key: base64("a") });
  const create_request = { ...everything, key: base64(key), start_revision: 1, prev_kv: true };
  const responses = program.listen("watch", { create_request });
  const kv = { key: base64("a") };
  await expect
    .poll(() => responses, patience)
    .toMatchObject([{ created: true }, { events: [{ kv }, { type: "DELETE", kv, prev_kv: kv }] }]);
});

test("two apps hold locks of the same name, and each lists only its own leases", async () => {
  const { program, neighbour } = await createStore();
  await program.ask("lease/grant", { ID: "7", TTL: "30" });
  await neighbour.ask("lease/grant", { ID: "8", TTL: "30" });
  const { key } = await program.ask("lock/lock", { name: base64("work"), lease: "7" });
  await neighbour.ask("lock/lock", { name: base64("work"), lease: "8" });
  expect(key).toBe(base64("work/7"));
  expect(await program.ask("lease/leases", {})).toMatchObject({ leases: [{ ID: "7" }] });
  expect(await program.ask("lease/timetolive", { ID: "7", keys: true })).toMatchObject({
    keys: [key],
  });
  await program.ask("lock/unlock", { key });
  expect(listKeys(await program.ask("kv/range", everything))).toEqual([]);
  expect(listKeys(await neighbour.ask("kv/range", everything))).toEqual(["work/8"]);
});

test("an election's names and keys have no prefix", async () => {
  const { program } = await createStore();
  const [name, key] = [base64("head"), base64("head/7")];
  await program.ask("lease/grant", { ID: "7", TTL: "30" });
  const { leader } = await program.ask("election/campaign", { name, lease: "7" });
  expect(leader).toMatchObject({ name, key });
  await program.ask("election/proclaim", { leader, value: base64("news") });
  const kv = { key, value: base64("news") };
  expect(await program.ask("election/leader", { name })).toMatchObject({ kv });
  const observed = program.listen("election/observe", { name });
  await expect.poll(() => observed, patience).toMatchObject([{ kv }]);
  await program.ask("election/resign", { leader });
  await expect(program.ask("election/leader", { name })).rejects.toThrow("no leader");
});

test.each([
  ["program", ""],
  ["explicit", prefix],
] as const)("a compaction erases the app's history, and nobody else's: %s", async (name, start) => {
  const { [name]: own, neighbour, anybody } = await createStore();
  const key = base64(`${start}a`);
  const live = own.listen("watch", { create_request: { key } });
  for (const value of ["1", "2"]) {
    for (const other of [neighbour, anybody]) await other.ask("kv/put", put("a", value));
    await own.ask("kv/put", put(`${start}a`, value));
  }
  await expect.poll(() => JSON.stringify(live), patience).toContain(base64("2"));
  await own.ask("kv/compaction", { revision: "7" });
  const old = { key, revision: "4" };
  await expect(own.ask("kv/range", old)).rejects.toThrow("compacted");
  for (const writes of [[], [{ request_put: { key } }]])
    await expect(
      own.ask("kv/txn", { success: [...writes, { request_range: old }] }),
    ).rejects.toThrow("compacted");
  const watchFrom = (start_revision: string) =>
    own.listen("watch", { create_request: { key, start_revision, prev_kv: true } });
  const [before, at] = [watchFrom("4"), watchFrom("7")];
  await expect.poll(() => before[1], patience).toMatchObject({ compact_revision: "7" });
  await expect.poll(() => JSON.stringify(at), patience).toContain(base64("2"));
  expect(JSON.stringify(at)).not.toContain("prev_kv");

  await own.ask("kv/deleterange", { key });
  await own.ask("kv/compaction", { revision: "8" });
  const atDeletion = watchFrom("8");
  await expect.poll(() => atDeletion[1], patience).toMatchObject({ compact_revision: "9" });
  await expect.poll(() => JSON.stringify(live), patience).toContain("DELETE");
  for (const other of [neighbour, anybody]) {
    expect(await other.ask("kv/range", { ...old, key: base64("a") })).toHaveProperty("kvs");
    const events = other.listen("watch", {
      create_request: { key: base64("a"), start_revision: "2" },
    });
    await expect.poll(() => JSON.stringify(events), patience).toContain(base64("1"));
  }
});

test("a compaction is checked as in etcd, but the cluster's own compaction does not prevent it", async () => {
  const { program, anybody } = await createStore();
  for (const value of ["1", "2"]) await program.ask("kv/put", put("a", value));
  await expect(program.ask("kv/compaction", { revision: "4" })).rejects.toThrow("future revision");
  await anybody.ask("kv/compaction", { revision: "3" });
  await program.ask("kv/compaction", { revision: "3" });
  await expect(program.ask("kv/compaction", { revision: "3" })).rejects.toThrow("compacted");
});

test("calls about the whole store are refused, even while permissions are off", async () => {
  const { program } = await createStore();
  const problem = "this call concerns the whole cluster";
  for (const path of ["maintenance/hashkv", "auth/enable", "auth/user/list"])
    await expect(program.ask(path, {})).rejects.toThrow(problem);
  const snapshot = program.listen("maintenance/snapshot", {});
  await expect
    .poll(() => snapshot, patience)
    .toEqual([{ error: expect.stringContaining(problem) }]);
});
