/** Reads the certificates and keys in users' PEM files. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { decodeText, splitLines, TextError } from "./textFile.ts";

/** @returns PEM with at least one certificate @throws TextError */
export function decodeCertificates(bytes: Uint8Array): string {
  const pem = decodePem(bytes);
  try {
    new X509Certificate(pem);
    return pem;
  } catch (cause) {
    throw new TextError("expected a certificate in PEM, as UTF-8 text", { cause });
  }
}

/** @returns the key in PEM @throws TextError */
export function decodePrivateKey(bytes: Uint8Array): string {
  const pem = decodePem(bytes);
  try {
    createPrivateKey(pem);
    return pem;
  } catch (cause) {
    throw new TextError("expected an unencrypted private key in PEM, as UTF-8 text", { cause });
  }
}

/** OpenSSL refuses a block with blank lines. */
function decodePem(bytes: Uint8Array): string {
  const lines = splitLines(decodeText(bytes)).flatMap((line) => line.trim() || []);
  return `${lines.join("\n")}\n`;
}
