/** viem's accounts sign the client's calls, and a real service checks them. */
import { mnemonicToAccount, privateKeyToAccount } from "viem/accounts";
import { expect, test } from "vitest";
import { createClient } from "../../../node/client/index.ts";
import { service, z } from "../../../node/src/framework/service.ts";
import {
  authenticateCall,
  nonces,
  signatureFields,
  signCall,
} from "../../../node/src/services/signed.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { a, json, problem } from "./members.ts";

const route = "POST /notes/:id";
const notes = service("notes", { nonces })
  .command(route, { body: z.strictObject({ ...signatureFields, text: z.string() }) }, (c) => ({
    by: authenticateCall(c),
    text: c.body.text,
  }))
  .command("POST /hello", { body: z.strictObject(signatureFields) }, (c) => ({
    by: authenticateCall(c),
  }));
const key = `0x${"a1".repeat(32)}` as const;
const params = { id: "März 7" };

function setUp() {
  const cluster = inMemory([notes]);
  const fetch: typeof globalThis.fetch = async (url, init) => {
    const [, first, id] = new URL(String(url)).pathname.split("/");
    if (first === "members") return json([]);
    const body: unknown = JSON.parse(String(init?.body));
    const response =
      id === undefined
        ? cluster.call("POST /hello", { body })
        : cluster.call(route, { params: { id: decodeURIComponent(id) }, body });
    const responseBody = response.body as { readonly code: string };
    return response.status === 200
      ? json(responseBody)
      : problem(response.status, responseBody.code, responseBody);
  };
  return { cluster, client: createClient({ members: [a], fetch }) };
}

test.each([
  ["a key", privateKeyToAccount(key)],
  ["a mnemonic", mnemonicToAccount(`${"test ".repeat(11)}junk`)],
])("an account of %s can sign calls, including concurrent ones", async (_, account) => {
  const { cluster, client } = setUp();
  const { call } = client.signedBy<typeof notes>(account, cluster.cluster);
  const by = account.address.toLowerCase();
  const texts = ["one", "two", "three"];
  const responses = await Promise.all(texts.map((text) => call(route, { params, body: { text } })));
  expect(responses).toEqual(texts.map((text) => ({ by, text })));
  expect(await call("POST /hello")).toEqual({ by });
  // @ts-expect-error: the service's own fields are still needed
  await expect(call(route, { params, body: {} })).rejects.toMatchObject({ status: 400 });
});

test("the client retries with a higher nonce if another program has used its nonce", async () => {
  const { cluster, client } = setUp();
  const ahead = { route: "POST /hello", body: {}, nonce: 2 ** 50 };
  cluster.call("POST /hello", { body: signCall(key, cluster.cluster, ahead) });
  const account = privateKeyToAccount(key);
  const response = await client.signedBy(account, cluster.cluster).call("POST /hello");
  expect(response).toEqual({ by: account.address.toLowerCase() });
});

test("a signature for another cluster is refused", async () => {
  const { cluster, client } = setUp();
  const other = client.signedBy(privateKeyToAccount(key), { ...cluster.cluster, chainId: 5 });
  await expect(other.call("POST /hello")).rejects.toMatchObject({ code: "signature.wrong" });
});
