/** The authorities of clients' certificates, in the form in which OpenSSL trusts each of them by itself. */
import { X509Certificate } from "node:crypto";

/**
 * OpenSSL does not check the dates of an intermediate authority that it trusts, so those are checked here.
 *
 * @param authorities PEM, one certificate each
 * @returns a function that lists the authorities that are valid now, by the wall clock, which OpenSSL uses too
 */
export function createTrustAnchors(authorities: readonly string[]): () => readonly string[] {
  const anchors = authorities.map((pem) => {
    const { validFromDate, validToDate } = new X509Certificate(pem);
    return {
      pem: toTrustAnchor(pem),
      beginsMs: validFromDate.getTime(),
      endsMs: validToDate.getTime(),
    };
  });
  return () => {
    const nowMs = Date.now();
    return anchors
      .filter(({ beginsMs, endsMs }) => beginsMs <= nowMs && nowMs <= endsMs)
      .map(({ pem }) => pem);
  };
}

/** OpenSSL's trust settings, in DER: a list of trusted uses that has only client authentication (1.3.6.1.5.5.7.3.2). */
const trustedForClients = Buffer.from("300c300a06082b06010505070302", "hex");

/**
 * OpenSSL follows a chain up to a self-signed certificate, unless another one is marked as trusted. Without the mark, an
 * intermediate authority would work only together with its root, which vouches for all its siblings too.
 */
function toTrustAnchor(pem: string): string {
  const certificate = new X509Certificate(pem);
  if (certificate.checkIssued(certificate) && certificate.verify(certificate.publicKey)) return pem;
  const base64 = Buffer.concat([certificate.raw, trustedForClients]).toString("base64");
  const lines = base64.replace(/.{64}(?=.)/g, "$&\n");
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}\n-----END TRUSTED CERTIFICATE-----\n`;
}
