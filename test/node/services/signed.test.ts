import * as fc from "fast-check";
import { hashTypedData } from "viem";
import { privateKeyToAccount } from "viem/accounts";
import { expect, test } from "vitest";
import { service, z } from "../../../node/src/framework/service.ts";
import {
  authenticateCall,
  nonces,
  signatureFields,
  signCall,
  signerAddress,
} from "../../../node/src/services/signed.ts";
import { sortedJson, typedCall } from "../../../node/src/services/typedCall.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

const [ann, bob] = [`0x${"a1".repeat(32)}`, `0x${"b0".repeat(32)}`] as const;
const notes = service("notes", { nonces }).command(
  "POST /notes/:id/say",
  { body: z.strictObject({ ...signatureFields, text: z.string().default("hm") }) },
  (c) => ({ by: authenticateCall(c), text: c.body.text }),
);
const route = "POST /notes/:id/say";
const target = { params: { id: "7" } };
const sayCall = { route: "POST /notes/7/say", body: { text: "hello" }, nonce: 5 };

test("a signed call is attributed to its signer, once per nonce", () => {
  const cluster = inMemory([notes]);
  const send = (body: unknown) => cluster.call(route, { ...target, body });
  const body = signCall(ann, cluster.cluster, sayCall);
  expect(send(body)).toEqual({ status: 200, body: { by: signerAddress(ann), text: "hello" } });
  expect(send(body)).toMatchObject({ status: 409, body: { code: "nonce.used", last: 5 } });
  // Another address has its own nonces, and values that a schema adds are not signed.
  const short = signCall(bob, cluster.cluster, { ...sayCall, body: {}, nonce: 1 });
  expect(send(short)).toMatchObject({ status: 200, body: { text: "hm" } });
});

test("a signature is valid only for its own call, cluster and address", () => {
  const cluster = inMemory([notes]);
  const domain = cluster.cluster;
  const signed = signCall(ann, domain, sayCall);
  for (const body of [
    { ...signed, text: "goodbye" },
    { ...signed, nonce: 6 },
    { ...signed, by: signerAddress(bob) },
    { ...signed, signature: `0x${"ff".repeat(65)}` },
    signCall(ann, domain, { ...sayCall, route: "POST /notes/8/say" }),
    signCall(ann, { ...domain, chainId: 1 }, sayCall),
    signCall(ann, { ...domain, contract: `0x${"00".repeat(20)}` }, sayCall),
  ]) {
    const response = cluster.call(route, { ...target, body });
    expect(response).toMatchObject({ status: 401, body: { code: "signature.wrong" } });
  }
  expect(cluster.call(route, { ...target, body: signed }).status).toBe(200);
});

test("signCall produces the same signature as a wallet", async () => {
  const { cluster } = inMemory([notes]);
  const signature = await privateKeyToAccount(ann).signTypedData(typedCall(cluster, sayCall));
  expect(signCall(ann, cluster, sayCall).signature).toBe(signature);
});

test("typedCall as JSON is what eth_signTypedData_v4 takes, with the same hash", () => {
  const typed = typedCall(inMemory([notes]).cluster, sayCall);
  const json = JSON.parse(JSON.stringify(typed));
  const fields = json.types.EIP712Domain.map(({ name }: { name: string }) => name);
  expect(fields).toEqual(Object.keys(typed.domain));
  expect(hashTypedData(json)).toBe(hashTypedData(typed));
});

test("canonical JSON does not depend on the order of keys", async () => {
  expect(sortedJson({ b: [1, { d: null, c: "é" }], 10: 1, 9: 2, a: undefined })).toBe(
    '{"10":1,"9":2,"b":[1,{"c":"é","d":null}]}',
  );
  await fc.assert(
    fc.property(fc.dictionary(fc.string(), fc.jsonValue()), (value) => {
      const reversed = Object.fromEntries(Object.entries(value).reverse());
      expect(sortedJson(reversed)).toBe(sortedJson(value));
      expect(JSON.parse(sortedJson(value))).toEqual(JSON.parse(JSON.stringify(value)));
    }),
  );
});
