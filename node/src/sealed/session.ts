/**
 * A page's session: one signed text, which travels as the `authorization` field inside each sealed call. Members store
 * nothing for it, so a session outlives their restarts, their keys and a recovery. This file needs no Node.js.
 */
import { formatSignInText } from "../lib/signInText.ts";

/** Inside a sealed call, `GET` of this path returns a `SessionStart`. It also checks the call's session, if there is one. */
export const sessionPath = "/sealed";
export const sessionMs = 7 * 86_400_000;

/** A member supplies these, because a device's clock may be wrong, and a chain's newest block may be old. */
export type SessionStart = {
  /** The cluster time. */
  readonly issuedMs: number;
  /** The `index` of the cluster's last command. */
  readonly index: number;
  /**
   * The members' MAC of both, in hex. Otherwise a site that obtains one signature could date the session ahead, beyond
   * any ending. The index and the stamp are the text's nonce.
   */
  readonly stamp: string;
};

export type Session = SessionStart & {
  /** The page's origin. */
  readonly site: string;
  /** 0x-hex in lower case, like the signature. */
  readonly address: string;
  readonly signature: string;
};

/** The statement differs from that of a login to the store, so neither signature is valid as the other. */
export function formatSessionText(
  { chainId, contract }: { readonly chainId: number; readonly contract: string },
  { site, address, issuedMs, index, stamp }: Omit<Session, "signature">,
): string {
  const statement = `Use this site's services, which run on the cluster of contract ${contract.toLowerCase()}.`;
  const nonce = String(index).padStart(16, "0") + stamp;
  return formatSignInText({
    site,
    address,
    statement,
    chainId,
    nonce,
    issuedMs,
    validMs: sessionMs,
  });
}

export function encodeSession(session: Session): string {
  const { address, issuedMs, index, stamp, signature, site } = session;
  return `Session 1 ${address} ${issuedMs} ${index} ${stamp} ${signature} ${site}`;
}

const sessionPattern =
  /^Session 1 (0x[0-9a-f]{40}) (\d{1,14}) (\d{1,16}) ([0-9a-f]{32}) (0x(?:[0-9a-f]{2}){64,73}) (\S+)$/;

/** @returns null if the text is not a session. The signature is not checked. */
export function decodeSession(text: string): Session | null {
  const [, address = "", issuedMs, index, stamp = "", signature = "", site] =
    sessionPattern.exec(text) ?? [];
  if (site === undefined) return null;
  return { address, issuedMs: Number(issuedMs), index: Number(index), stamp, signature, site };
}
