/** Checks whether a member's responses came directly from its enclave, or through somebody who could change them. */
import { noTlsKey } from "../../node/src/runtime/attestation.ts";
import type { TlsPeer } from "../clusterAccess/request.ts";
import { type Finding, failed, ok, skipped } from "./finding.ts";

/**
 * @param tlsKey from the member's proof; another finding says whether the member's quote attests it
 * @param peers the peer of every connection that delivered a response of this member
 */
export function checkChannel(tlsKey: string, peers: readonly (TlsPeer | null)[]): Finding {
  if (tlsKey === noTlsKey)
    return skipped(
      "channel",
      name,
      `TLS does not end in the enclave: ${describeTermination(peers)}`,
    );
  const mismatchedPeer = peers.find((peer) => peer?.key !== tlsKey);
  if (mismatchedPeer === undefined) return ok("channel", name, formatPin(tlsKey));
  const actual = mismatchedPeer === null ? "plain HTTP" : formatPin(mismatchedPeer.key);
  return failed("channel", name, {
    expected: formatPin(tlsKey),
    actual: `${actual}: an intermediary terminates TLS`,
  });
}

const name = "TLS key";

/** Formats the key as a public key pin, as curl and other tools accept it. */
export function formatPin(tlsKey: string): string {
  return `sha256//${Buffer.from(tlsKey, "hex").toString("base64")}`;
}

function describeTermination(peers: readonly (TlsPeer | null)[]): string {
  const peer = peers.find((candidate) => candidate !== null);
  if (peer === undefined || peers.includes(null)) {
    return "over plain HTTP, an intermediary can modify responses";
  }
  // If the certificate's subject is empty, Node.js returns undefined, although its types say otherwise.
  const { subject = "", subjectAltName } = peer.certificate;
  const holder = subjectAltName ?? subject.replaceAll("\n", ", ");
  const caveat = peer.isTrustedByCa ? "" : ", which no trusted authority has signed,";
  return `whoever holds the certificate of ${holder}${caveat} can modify responses`;
}
