/** Version 1 of each record that cluster version 7 has added. These bytes must stay readable, so never change them. */
import { expect, test } from "vitest";
import { readGrantRecord } from "../../../../node/src/stateMachine/private/grants.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { encodeWrites, type Write } from "../../../../node/src/store/writes.ts";
import { app, appOwner, prefix, put } from "../../../support/privateState.ts";
import { storeOptions } from "../../../support/storeCommands.ts";
import { createTenants, restart, type Tenants } from "./tenants.ts";

async function startWith(key: string, value: string): Promise<Tenants> {
  const cluster = createTenants();
  for (const version of ["1", "2"]) await cluster.ask("kv/put", put(`${prefix}k`, version), app);
  const write: Write = {
    kind: "put",
    space: "system",
    key: toBytes(key),
    value: toBytes(value),
    lease: noBytes,
    salt: storeOptions.makeSalt(),
  };
  const last = cluster.log.at(-1) ?? expect.unreachable();
  const payload = encodeWrites([write], storeOptions.sha256).slice();
  cluster.log.push({ ...last, index: last.index + 1, payload });
  return restart(cluster);
}

test("a stored record of protection guards its keys", async () => {
  const record = '[["shop",{"isPrivate":false,"guarded":[{"from":"prices/","to":"prices0"}]}]]';
  const { ask } = await startWith("protection", record);
  await expect(ask("kv/put", put("prices/tea", "1"))).rejects.toThrow("its service alone");
});

test("a stored call runs", async () => {
  const { runQueued, call } = await startWith(
    "private/call/pin-vault/0000000000000003/",
    '{"id":"0123456789abcdef","request":{"caller":null,"service":"service/pin-vault"},"identity":null,' +
      '"admission":{"term":1,"user":null,"isAnonymous":false,"bytesMax":98304}}\n' +
      '["call","PUT /pins/:name",{"name":"ada"},null,{"pin":"1","secret":"s"}]',
  );
  runQueued();
  expect(call("POST /pins/:name/open", { pin: "1" }).body).toBe('{"secret":"s"}');
});

test("a stored record of drops uses up their permits", async () => {
  const { drop } = await startWith(`drop/${appOwner}`, '{"count":2,"unfinished":null}');
  await expect(drop(appOwner, "all")).rejects.toThrow("--number 3");
});

test("a stored erasure hides the history", async () => {
  const { ask } = await startWith(
    `compaction/${appOwner}`,
    '{"revision":3,"watchFrom":3,"responsesUpTo":0}',
  );
  await expect(ask("kv/range", { key: btoa(`${prefix}k`), revision: "2" }, app)).rejects.toThrow(
    "compacted",
  );
});

test("a stored grant is listed", async () => {
  const { read } = await startWith("privateGrants/1/0xc0/aa/11", '{"timeMs":5,"block":7}');
  expect(read(readGrantRecord).grants).toEqual([
    { contract: "0xc0", appId: "aa", composeHash: "11", timeMs: 5, block: 7 },
  ]);
});
