/** The files that the configuration names, read before anything is started. */

import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import type { ClientTls, FilePaths } from "../config/config.ts";
import type { ServerTls } from "../http/tls.ts";
import { decodeCertificates, decodePrivateKey } from "../lib/pem.ts";
import { readBytes } from "../lib/textFile.ts";
import type { Log } from "../runtime/ports.ts";
import { type OsMeasurements, readOsMeasurements } from "../tee/osMeasurements.ts";
import { readSavedKeys, type SavedKeys, savedKeysPath } from "../tee/own/savedKeys.ts";
import { readWalletSecret } from "../tee/own/walletSecret.ts";
import type { Certificate } from "../tee/quote/certificates.ts";
import { readRoot } from "../tee/quote/chainOfTrust.ts";
import { intelRoot } from "../tee/quote/intelRoot.ts";

export type Files = {
  readonly attestationRoot: Certificate;
  /** Empty if any image is accepted. */
  readonly osMeasurements: readonly OsMeasurements[];
  /** null: every instance of the app can derive this node's wallet. */
  readonly walletSecret: string | null;
  /** null if the node has not saved any keys. */
  readonly savedKeys: SavedKeys | null;
  /** The TLS certificate and key; null if they are not configured as files. */
  readonly certificate: ServerTls | null;
};

export type ReadFilesResult =
  | { readonly ok: true; readonly files: Files }
  | { readonly ok: false; readonly problems: readonly string[] };

type TryRead = <Value>(
  variable: string,
  file: string,
  read: (file: string) => Value,
) => Value | undefined;

/** Each problem names its variable and file. Generates the wallet's secret if there is none yet. */
export async function readFiles(paths: FilePaths, log: Log): Promise<ReadFilesResult> {
  const problems: string[] = [];
  function addProblem(variable: string, file: string, error: unknown): undefined {
    const reason = error instanceof Error ? error.message : String(error);
    problems.push(`${variable}: ${file} cannot be used: ${reason}`);
  }
  const tryRead: TryRead = (variable, file, read) => {
    try {
      return read(file);
    } catch (error) {
      return addProblem(variable, file, error);
    }
  };
  const { attestationRoot: root, osMeasurements: images, walletSecret: secret } = paths;
  const attestationRoot =
    root === undefined
      ? readRoot(Buffer.from(intelRoot))
      : tryRead("ATTESTATION_ROOT", root, (file) => readRoot(readBytes(file)));
  const osMeasurements =
    images === undefined ? [] : tryRead("OS_MEASUREMENTS", images, readOsMeasurements);
  const walletSecret =
    secret === undefined
      ? null
      : await readWalletSecret(secret, log).catch((error) =>
          addProblem("WALLET_SECRET", secret, error),
        );
  const savedKeys =
    secret === undefined ? null : tryRead("WALLET_SECRET", savedKeysPath(secret), readSavedKeys);
  const certificate = readCertificate(paths.tls, tryRead);
  return attestationRoot === undefined ||
    osMeasurements === undefined ||
    walletSecret === undefined ||
    savedKeys === undefined ||
    certificate === undefined
    ? { ok: false, problems }
    : {
        ok: true,
        files: { attestationRoot, osMeasurements, walletSecret, savedKeys, certificate },
      };
}

/** Reads an ordinary certificate and its key, both PEM. Returns undefined if either cannot be used. */
function readCertificate(tls: ClientTls, tryRead: TryRead): ServerTls | null | undefined {
  if (tls.kind !== "files") return null;
  const certificate = tryRead("TLS_CERT", tls.certificate, (file) =>
    parseCertificateChain(readBytes(file)),
  );
  const privateKey = tryRead("TLS_KEY", tls.key, (file) =>
    parsePrivateKey(readBytes(file), certificate, tls.certificate),
  );
  return certificate === undefined || privateKey === undefined
    ? undefined
    : { certificate, privateKey, minVersion: "TLSv1.2" };
}

/** @returns PEM @throws Error if a server could not use the chain */
export function parseCertificateChain(bytes: Uint8Array): string {
  const pem = decodeCertificates(bytes);
  createSecureContext({ cert: pem });
  return pem;
}

/** @throws Error if it is not a key, or does not belong to `certificate` */
export function parsePrivateKey(
  bytes: Uint8Array,
  certificate: string | undefined,
  certificateFile: string,
): KeyObject {
  const key = createPrivateKey(decodePrivateKey(bytes));
  if (certificate === undefined || new X509Certificate(certificate).checkPrivateKey(key))
    return key;
  throw new Error(`it is not the key of the certificate in ${certificateFile}`);
}
