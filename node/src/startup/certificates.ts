/** Serves renewed certificates without a restart, and reports how long the operator's certificates remain valid. */
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClientTls, Config } from "../config/config.ts";
import { getErrorMessage } from "../errors.ts";
import type { CertificateStatus, ServerCertificate, ServerTls } from "../http/tls.ts";
import { trackRepeatedFailures } from "../runtime/lib/repeatedFailures.ts";
import type { Log } from "../runtime/ports.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import { parseCertificateChain, parsePrivateKey } from "./configuredFiles.ts";

type CertificateFiles = Extract<ClientTls, { readonly kind: "files" }>;

export type CertificateMonitorOptions = {
  readonly config: Pick<Config, "tls" | "clientAuthorities">;
  readonly metrics: Pick<Metrics, "gauge">;
  readonly log: Log;
  readonly signal: AbortSignal;
};

export type CertificateMonitor = {
  /** With renewals if the certificate comes from files. */
  readonly tls: ServerTls | null;
  /** Reads the files at once, and logs the outcome. */
  readonly reload: () => void;
  readonly listStatuses: () => readonly CertificateStatus[];
};

/**
 * @param readEveryMs The files are polled, because renewal tools and Kubernetes replace links and folders, which a watch
 * would miss.
 */
export function monitorCertificates(
  { config, metrics, log, signal }: CertificateMonitorOptions,
  tls: ServerTls | null,
  readEveryMs = 5_000,
): CertificateMonitor {
  const listAuthorities = () =>
    config.clientAuthorities.map((pem) => describeCertificate("CLIENT_CA", pem));
  const authorityExpiries = config.clientAuthorities.map(getExpiryMs);
  if (authorityExpiries.length > 0)
    metrics.gauge("client_ca_remaining_seconds", () =>
      secondsUntil(Math.min(...authorityExpiries)),
    );
  const files = config.tls;
  if (tls === null || files.kind !== "files") {
    const reload = () =>
      log.info({}, "there is nothing to read again, because TLS_CERT is not set");
    return { tls, reload, listStatuses: listAuthorities };
  }

  let served = tls.certificate;
  metrics.gauge("certificate_remaining_seconds", () => secondsUntil(getExpiryMs(served)));
  const failures = trackRepeatedFailures();
  let hasJustFailed = false;
  let serve = (_renewed: ServerCertificate): void => undefined;

  const renew = async (isRequested: boolean): Promise<void> => {
    try {
      const read = await readCertificateFiles(files);
      if (read.certificate !== served) {
        serve(read);
        served = read.certificate;
        const expires = new Date(getExpiryMs(served)).toISOString();
        log.info({ expires }, "serving the renewed certificate in TLS_CERT");
      } else if (isRequested) log.info({}, "the certificate in TLS_CERT has not changed");
      hasJustFailed = false;
      failures.reset();
    } catch (error) {
      const reason = getErrorMessage(error);
      // One failure is normal, because the two files are not replaced at the same moment.
      const pollLevel = hasJustFailed ? failures.chooseLevel(reason) : "debug";
      log[isRequested ? "warn" : pollLevel](
        { reason },
        "TLS_CERT and TLS_KEY cannot be used, so the previous certificate is still served",
      );
      hasJustFailed = true;
    }
  };

  // One read at a time, so that a slow read cannot bring back an older certificate.
  let lastRenewal = Promise.resolve();
  function queueRenewal(isRequested: boolean): Promise<void> {
    lastRenewal = lastRenewal.then(() => renew(isRequested));
    return lastRenewal;
  }

  async function renewUntilStopped(listener: typeof serve): Promise<void> {
    serve = listener;
    while (await sleep(readEveryMs, true, { signal, ref: false }).catch(() => false))
      await queueRenewal(false);
  }
  return {
    tls: { ...tls, onRenewal: (listener) => void renewUntilStopped(listener) },
    reload: () => void queueRenewal(true),
    listStatuses: () => [describeCertificate("TLS_CERT", served), ...listAuthorities()],
  };
}

function describeCertificate(
  variable: CertificateStatus["variable"],
  pem: string,
): CertificateStatus {
  const { subject = "", validToDate } = new X509Certificate(pem);
  return {
    variable,
    subject,
    expires: validToDate.toISOString(),
    remainingSeconds: secondsUntil(validToDate.getTime()),
  };
}

/** @throws Error that names the unusable file */
async function readCertificateFiles(files: CertificateFiles): Promise<ServerCertificate> {
  const certificate = await parseFile(files.certificate, parseCertificateChain);
  const privateKey = await parseFile(files.key, (bytes) =>
    parsePrivateKey(bytes, certificate, files.certificate),
  );
  return { certificate, privateKey };
}

async function parseFile<Value>(file: string, parse: (bytes: Uint8Array) => Value): Promise<Value> {
  try {
    return parse(await readFile(file));
  } catch (cause) {
    throw new Error(`${file}: ${getErrorMessage(cause)}`, { cause });
  }
}

const getExpiryMs = (pem: string): number => new X509Certificate(pem).validToDate.getTime();
/** By the wall clock, which is what TLS handshakes go by. */
const secondsUntil = (atMs: number): number => Math.floor((atMs - Date.now()) / 1_000);
