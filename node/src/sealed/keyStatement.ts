/** A member's statement about its key, for clients. It needs no package and no Node.js. */
export type KeyStatement = {
  /** The member's wallet. */
  readonly member: string;
  /** The member's URL for clients. */
  readonly endpoint: string;
  /** A key configuration of RFC 9458, in hex. */
  readonly config: string;
  /** The wallet's signature of `keyStatementText`, in the form of `At.sign`. */
  readonly signature: string;
  /** A quote of the member's machine over the same text, in the form of `At.quote`. */
  readonly quote: string;
  readonly eventLog: string;
};

/**
 * The text that a member signs for its key. Without the signature, a man in the middle could substitute their own key.
 */
export function keyStatementText({
  chainId,
  contract,
  member,
  config,
}: {
  readonly chainId: number;
  /** 0x-hex in lower case, like the member's wallet. */
  readonly contract: string;
  readonly member: string;
  /** Hex. */
  readonly config: string;
}): string {
  return `Requests for ${member} are sealed to ${config}, in the cluster of ${contract} on chain ${chainId}.`;
}

/** The response to `GET /sealed`. The wallet signs `memberWord(sealedKeyPurpose, keyStatementText(…))`. */
export type SealedKey = Pick<KeyStatement, "member" | "config" | "signature">;

/** The response to `GET /sealed`. A request with an idempotency key repeats the ticket in the field `ticketField`. */
export type SealedOffer = SealedKey & { readonly ticket: string };
export const ticketField = "sealed-ticket";

/** No service can have this name, so no service's code can sign a key for pages. */
export const sealedKeyPurpose = "/sealed";
