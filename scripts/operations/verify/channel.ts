/** Checks whether a member's responses came directly from its enclave, or through somebody who could change them. */
import { noTlsKey } from "../../../node/src/runtime/attestation.ts";
import type { TlsPeer } from "../../target/request.ts";
import { type Finding, failed, ok, skipped } from "./finding.ts";

/**
 * @param tlsKey from the member's proof; another finding says whether its quote holds it
 * @param peers the peer of every connection that delivered a response of this member
 */
export function checkChannel(tlsKey: string, peers: readonly (TlsPeer | null)[]): Finding {
  if (tlsKey === noTlsKey)
    return skipped("channel", name, `not the enclave's own: ${describeTermination(peers)}`);
  const other = peers.find((peer) => peer?.key !== tlsKey);
  if (other === undefined) return ok("channel", name, formatPin(tlsKey));
  const actual = other === null ? "plain HTTP" : formatPin(other.key);
  return failed("channel", name, {
    expected: formatPin(tlsKey),
    actual: `${actual}: somebody ends TLS in between`,
  });
}

const name = "TLS key";

/** In the form that curl and others take. */
export function formatPin(tlsKey: string): string {
  return `sha256//${Buffer.from(tlsKey, "hex").toString("base64")}`;
}

function describeTermination(peers: readonly (TlsPeer | null)[]): string {
  const peer = peers.find((one) => one !== null);
  if (peer === undefined || peers.includes(null)) {
    return "over plain HTTP, whoever is in between can change answers";
  }
  // If the name is empty, Node.js gives no subject, whatever its types say.
  const { subject = "", subjectAltName } = peer.certificate;
  const holder = subjectAltName ?? subject.replaceAll("\n", ", ");
  const caveat = peer.isVouchedFor ? "" : ", for which no authority vouches,";
  return `whoever holds the certificate of ${holder}${caveat} can change answers`;
}
