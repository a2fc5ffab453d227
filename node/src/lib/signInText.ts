/**
 * The text of Sign-In with Ethereum (EIP-4361). `ox/Siwe` refuses hosts such as `[::1]`, and those with an
 * internationalised top-level domain. This file needs no Node.js.
 */
import * as Address from "ox/Address";

export type SignInFields = {
  /** A URL. Wallets warn if its origin is not the page's. */
  readonly site: string;
  readonly address: string;
  /** What the signer agrees to. No two purposes may share a statement. */
  readonly statement: string;
  readonly chainId: number;
  readonly nonce: string;
  readonly issuedMs: number;
  readonly validMs: number;
};

export function formatSignInText(fields: SignInFields): string {
  const { host, origin } = new URL(fields.site);
  return [
    `${host} wants you to sign in with your Ethereum account:`,
    Address.checksum(fields.address.toLowerCase()),
    "",
    fields.statement,
    "",
    `URI: ${origin}`,
    "Version: 1",
    `Chain ID: ${fields.chainId}`,
    `Nonce: ${fields.nonce}`,
    `Issued At: ${new Date(fields.issuedMs).toISOString()}`,
    `Expiration Time: ${new Date(fields.issuedMs + fields.validMs).toISOString()}`,
  ].join("\n");
}
