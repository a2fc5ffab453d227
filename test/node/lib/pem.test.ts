import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { readCertificate } from "../../../node/src/config/values.ts";
import { decodeCertificates, decodePrivateKey } from "../../../node/src/lib/pem.ts";
import { readRoot } from "../../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../../node/src/tee/quote/intelRoot.ts";

const certificate = new X509Certificate(intelRoot);
const pem = certificate.toString();
const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const key = privateKey.export({ type: "pkcs8", format: "pem" });

test.each<[string, (text: string) => string]>([
  ["a byte-order mark", (text) => `\ufeff${text}`],
  ["Windows' line ends", (text) => text.replaceAll("\n", "\r\n")],
  ["blank lines", (text) => text.replaceAll("\n", "\n\n")],
  ["blanks around its lines", (text) => text.replaceAll("\n", " \n  ")],
  ["text around it", (text) => `Issuer: CN=Müller - CA\n${text}Regards\n`],
])("PEM with %s has the same certificate and key", (_, save) => {
  expect(readRoot(Buffer.from(save(pem))).x509.raw).toEqual(certificate.raw);
  expect(decodeCertificates(Buffer.from(save(pem + pem)))).toContain(pem + pem);
  expect(decodePrivateKey(Buffer.from(save(key)))).toContain(key);
  expect(readCertificate(save(pem))).toBe(pem);
});

test("a root certificate may be DER", () => {
  expect(readRoot(certificate.raw).x509.raw).toEqual(certificate.raw);
});

test.each([
  ["on one line", pem.replaceAll("\n", "")],
  ["with escaped line breaks", pem.replaceAll("\n", "\\n")],
  ["as base64", certificate.raw.toString("base64")],
])("a certificate %s is read from a variable, but not from a file", (_, text) => {
  expect(readCertificate(text)).toBe(pem);
  expect(() => decodeCertificates(Buffer.from(text))).toThrow("expected a certificate in PEM");
});

test.each([pem + pem, pem + pem.slice(0, 200)])(
  "a variable for one certificate refuses more: %#",
  (text) => {
    expect(readCertificate(text)).toBeUndefined();
  },
);

test("PEM in UTF-16 is refused, with or without a mark", () => {
  for (const mark of ["", "\ufeff"]) {
    expect(() => readRoot(Buffer.from(mark + pem, "utf16le"))).toThrow("UTF-8");
    expect(() => decodePrivateKey(Buffer.from(mark + key, "utf16le"))).toThrow("UTF-8");
  }
});

test("an encrypted key is refused", () => {
  const options = { type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: "x" } as const;
  expect(() => decodePrivateKey(Buffer.from(privateKey.export(options)))).toThrow("unencrypted");
});
