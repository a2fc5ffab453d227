/** The client certificate and key that `connect` presents to members. The files may be renewed while it runs. */

import { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import { decodeCertificates, decodePrivateKey } from "../../node/src/lib/pem.ts";
import { parseFile } from "../../node/src/lib/textFile.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { printError } from "../lib/terminal.ts";

export type Identity = {
  readonly secureContext: SecureContext;
  /** When the certificate expires, in ms since the Unix epoch. */
  readonly expiresAtMs: number;
};
export type IdentityFiles = { readonly cert: string; readonly key: string };

/**
 * @returns a function that reads the files. While they are unusable, as during a renewal, it returns the last good
 * identity.
 * @throws UsageError if the files are unusable at the start
 */
export function createIdentityLoader(files: IdentityFiles): () => Identity {
  let lastValidIdentity: Identity;
  try {
    lastValidIdentity = readIdentity(files);
  } catch (error) {
    const expected = "expected a certificate and its private key, both as PEM";
    throw new UsageError(
      `--cert ${files.cert} --key ${files.key}: ${describeError(error)}; ${expected}`,
    );
  }
  return () => {
    try {
      lastValidIdentity = readIdentity(files);
    } catch (error) {
      printError(`could not reload ${files.cert}: ${describeError(error)}`);
    }
    return lastValidIdentity;
  };
}

function readIdentity(files: IdentityFiles): Identity {
  return parseIdentity(
    parseFile(files.cert, decodeCertificates),
    parseFile(files.key, decodePrivateKey),
  );
}

/** `cert` and `key` are both in PEM format. */
export function parseIdentity(cert: string, key: string): Identity {
  const expiresAtMs = Date.parse(new X509Certificate(cert).validTo);
  return { secureContext: createSecureContext({ cert, key }), expiresAtMs };
}
