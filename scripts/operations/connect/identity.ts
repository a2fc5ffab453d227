/** The certificate that `connect` shows to members, and its key, from files that are renewed meanwhile. */

import { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import { readPem } from "../../../node/src/textFile.ts";
import { UsageError } from "../../lib/command.ts";
import { reasonOf } from "../../lib/failure.ts";
import { complain } from "../../lib/terminal.ts";

export type Identity = {
  readonly secureContext: SecureContext;
  /** The certificate's end, in ms since the Unix epoch. */
  readonly endsMs: number;
};
export type IdentityFiles = { readonly cert: string; readonly key: string };

/**
 * @returns a function for the files' present content; while that cannot be used, as during a renewal, it gives the last
 *   good one
 * @throws UsageError if the files cannot be used from the beginning
 */
export function identityIn(files: IdentityFiles): () => Identity {
  let last: Identity;
  try {
    last = read(files);
  } catch (error) {
    const expected = "expected a certificate and its private key, both as PEM";
    throw new UsageError(
      `--cert ${files.cert} --key ${files.key}: ${reasonOf(error)}; ${expected}`,
    );
  }
  return () => {
    try {
      last = read(files);
    } catch (error) {
      complain(`${files.cert} is not read again: ${reasonOf(error)}`);
    }
    return last;
  };
}

function read(files: IdentityFiles): Identity {
  return identityOf(readPem(files.cert), readPem(files.key));
}

/** Both are PEM. */
export function identityOf(cert: string, key: string): Identity {
  const endsMs = Date.parse(new X509Certificate(cert).validTo);
  return { secureContext: createSecureContext({ cert, key }), endsMs };
}
