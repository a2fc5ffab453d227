/** The files that the configuration names, read before anything is started. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import type { ClientTls, FilePaths } from "./config/config.ts";
import type { ServerTls } from "./http/tls.ts";
import type { Log } from "./runtime/ports.ts";
import { type OsMeasurements, readOsMeasurements } from "./tee/osMeasurements.ts";
import { readWalletSecret } from "./tee/own/walletSecret.ts";
import type { Certificate } from "./tee/quote/certificates.ts";
import { readRoot } from "./tee/quote/chainOfTrust.ts";
import { intelRoot } from "./tee/quote/intelRoot.ts";
import { pemIn } from "./textFile.ts";

export type Files = {
  readonly attestationRoot: Certificate;
  /** None: any image is accepted. */
  readonly osMeasurements: readonly OsMeasurements[];
  /** null: every instance of the app can derive this node's wallet. */
  readonly walletSecret: string | null;
  /** null: no certificate from files. */
  readonly certificate: ServerTls | null;
};

export type FilesRead =
  | { readonly ok: true; readonly files: Files }
  | { readonly ok: false; readonly problems: readonly string[] };

type Reading = <Value>(
  variable: string,
  file: string,
  read: (file: string) => Value,
) => Value | undefined;

/** Each problem names variable and file. Draws the wallet's secret where there is none yet. */
export function readFiles(paths: FilePaths, log: Log): FilesRead {
  const problems: string[] = [];
  const reading: Reading = (variable, file, read) => {
    try {
      return read(file);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      problems.push(`${variable}: ${file} cannot be used: ${reason}`);
      return undefined;
    }
  };
  const { attestationRoot: root, osMeasurements: images, walletSecret: secret } = paths;
  const attestationRoot =
    root === undefined
      ? readRoot(Buffer.from(intelRoot))
      : reading("ATTESTATION_ROOT", root, (file) => readRoot(readFileSync(file)));
  const osMeasurements =
    images === undefined ? [] : reading("OS_MEASUREMENTS", images, readOsMeasurements);
  const walletSecret =
    secret === undefined
      ? null
      : reading("WALLET_SECRET", secret, (file) => readWalletSecret(file, log));
  const certificate = readCertificate(paths.tls, reading);
  return attestationRoot === undefined ||
    osMeasurements === undefined ||
    walletSecret === undefined ||
    certificate === undefined
    ? { ok: false, problems }
    : { ok: true, files: { attestationRoot, osMeasurements, walletSecret, certificate } };
}

/** An ordinary certificate and its key, PEM; undefined: one of them cannot be used. */
function readCertificate(tls: ClientTls, reading: Reading): ServerTls | null | undefined {
  if (tls.kind !== "files") return null;
  const certificate = reading("TLS_CERT", tls.certificate, (file) => {
    const pem = pemIn(readFileSync(file));
    // The whole chain is checked, as the server will use it.
    createSecureContext({ cert: pem });
    return { pem, parsed: new X509Certificate(pem) };
  });
  const privateKey = reading("TLS_KEY", tls.key, (file) => {
    const key = createPrivateKey(pemIn(readFileSync(file)));
    if (certificate?.parsed.checkPrivateKey(key) !== false) return key;
    throw new Error(`it is not the key of the certificate in ${tls.certificate}`);
  });
  return certificate === undefined || privateKey === undefined
    ? undefined
    : { certificate: certificate.pem, privateKey, minVersion: "TLSv1.2" };
}
