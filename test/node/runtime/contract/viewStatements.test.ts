import { expect, test } from "vitest";
import { signJson } from "../../../../node/src/runtime/contract/signedJson.ts";
import {
  fetchViewStatements,
  signViewStatement,
} from "../../../../node/src/runtime/contract/viewStatements.ts";
import { createViewStatement } from "../../../../node/src/runtime/contract/witnesses.ts";
import { createKnowledge, createSigner, createStoredView } from "./knowledge.ts";

const cluster = createStoredView();
const [caller, witness] = [createSigner(1), createSigner(2)];
const statement = createViewStatement(createKnowledge(), 5_000);
const view = {
  ...cluster.view,
  members: cluster.view.members
    .slice(0, 2)
    .map((record, at) => ({ ...record, id: at === 0 ? caller.self : witness.self })),
};
const sign = (nonce: Uint8Array, change = {}) =>
  signViewStatement({ cluster, signer: witness, ...change }, nonce, statement);

function fetchFrom(respond: (nonce: Uint8Array) => string | null) {
  const query = async (_: string, nonce: Uint8Array) => respond(nonce);
  return fetchViewStatements({ cluster, signer: caller, query }, view);
}

test("14.2 a statement counts for the member that has signed it for the caller's nonce", async () => {
  expect(await fetchFrom(sign)).toEqual(new Map([[witness.self, statement]]));
});

test("14.2 the response to an earlier request does not count", async () => {
  let first: string | null = null;
  const replay = (nonce: Uint8Array) => {
    first ??= sign(nonce);
    return first;
  };
  expect([(await fetchFrom(replay)).size, (await fetchFrom(replay)).size]).toEqual([1, 0]);
});

test.each<[string, (nonce: Uint8Array) => string | null]>([
  ["is missing", () => null],
  ["is garbage", () => "HTTP/1.1 400\n{"],
  ["another wallet has signed", (nonce) => sign(nonce, { signer: createSigner(3) })],
  ["is for another chain", (nonce) => sign(nonce, { cluster: { ...cluster, chainId: 1 } })],
  ["is for another contract", (nonce) => sign(nonce, { cluster: { ...cluster, contract: "0x" } })],
  ["was changed", (nonce) => sign(nonce).replace('"ageMs":5000', '"ageMs":0')],
  ["was signed for another purpose", () => signJson(witness, "other", statement)],
  [
    "has a negative age",
    (nonce) => signViewStatement({ cluster, signer: witness }, nonce, { ...statement, ageMs: -1 }),
  ],
])("14.2 a response that %s does not count", async (_, respond) => {
  expect((await fetchFrom(respond)).size).toBe(0);
});

test("a statement in format 1 has these bytes", () => {
  expect(sign(new Uint8Array(32))).toMatchInlineSnapshot(`
    "0x815d6e47b0f4a34c728bfc149f21f89f6b9f7c08e2c0c9c38b1f3fb19545782d69ec52acd2cef4f7875b8175d3512266dd683656f2c86528e6baf30209dd752b1c
    {"viewHash":"7e8ec59adb635dea443f9349656cd138a6d00f9311bdc30eee82e4cb0ca4f3f7","admissionHashes":["e511b5a7eb409f83366065d1bf7ab3b416a0f06696d14bfe4788099318ee6a26"],"ageMs":5000,"admissionsAgeMs":5000,"graceAgeMs":5000,"block":{"number":"100","hash":"0xb1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1","timestampMs":1000000}}"
  `);
});
