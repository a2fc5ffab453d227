import { createHash, X509Certificate } from "node:crypto";
import { inspect } from "node:util";
import { expect, test } from "vitest";
import {
  createBootIdentity,
  createTlsIdentity,
  readCertificateKey,
} from "../../../node/src/transport/identity.ts";
import { ecdsaIdentity } from "./fakePeers.ts";

test("the certificate carries the boot key and is signed with it", async () => {
  const { bootKey, certificate, privateKey } = await createBootIdentity();
  const parsed = new X509Certificate(certificate);

  expect(bootKey).toMatch(/^[0-9a-f]{64}$/);
  expect(readCertificateKey(parsed)).toBe(bootKey);
  expect(parsed.checkPrivateKey(privateKey)).toBe(true);
  expect(parsed.verify(parsed.publicKey)).toBe(true);
  // The last 32 bytes of an Ed25519 SubjectPublicKeyInfo are the raw key (RFC 8410 §4).
  const subjectKey = parsed.publicKey.export({ type: "spki", format: "der" });
  expect(subjectKey.subarray(-32).toString("hex")).toBe(bootKey);
});

test("every boot generates a different key", async () => {
  const [one, other] = [await createBootIdentity(), await createBootIdentity()];
  expect(one.bootKey).not.toBe(other.bootKey);
});

test("a missing or non-Ed25519 certificate gives no boot key", () => {
  expect(readCertificateKey(undefined)).toBeNull();
  expect(readCertificateKey(new X509Certificate(ecdsaIdentity().certificate))).toBeNull();
});

test("the TLS key pin is the hash of a freshly generated P-256 key", async () => {
  const { tlsKey, certificate, privateKey } = await createTlsIdentity("node.example");
  const parsed = new X509Certificate(certificate);
  const subjectKey = parsed.publicKey.export({ type: "spki", format: "der" });

  expect(tlsKey).toBe(createHash("sha256").update(subjectKey).digest("hex"));
  expect(parsed.publicKey.asymmetricKeyDetails).toEqual({ namedCurve: "prime256v1" });
  expect(parsed.checkPrivateKey(privateKey)).toBe(true);
  expect(parsed.verify(parsed.publicKey)).toBe(true);
  expect((await createTlsIdentity("node.example")).tlsKey).not.toBe(tlsKey);
});

test.each([
  ["boot", createBootIdentity],
  ["TLS", () => createTlsIdentity("node.example")],
])("a %s identity that is printed does not show its private key", async (_, create) => {
  const identity = await create();
  const { d } = identity.privateKey.export({ format: "jwk" });
  const secret = Buffer.from(d ?? "", "base64url");
  const printed = `${inspect(identity, { depth: 9 })} ${JSON.stringify(identity)}`;
  expect(secret).toHaveLength(32);
  expect(printed).not.toContain(d);
  expect(printed).not.toContain(secret.toString("hex"));
});
