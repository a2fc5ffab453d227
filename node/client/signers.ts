/** The two ways in which a page's user signs in. Both give an address, and sign a text as `personal_sign` does. */
import * as Address from "ox/Address";
import * as Hex from "ox/Hex";
import * as PersonalMessage from "ox/PersonalMessage";
import * as Secp256k1 from "ox/Secp256k1";
import * as Signature from "ox/Signature";
import * as WebAuthn from "ox/WebAuthn";

export type Signer = {
  readonly address: string;
  /** @returns the signature as 0x-hex */
  sign(text: string): Promise<string>;
};

/** A browser's wallet (EIP-1193). */
export type WalletProvider = {
  request(call: { method: string; params?: readonly unknown[] }): Promise<unknown>;
};

const messages = {
  "passkey.cancelled": "No passkey was used. Try again, or create an account.",
  "passkey.unsupported":
    "This passkey cannot derive a key. Try a phone, a security key or another browser.",
  "passkey.failed":
    "This browser cannot use a passkey on this page. A passkey needs a host name, not an IP address.",
  "wallet.missing": "This browser has no wallet.",
  "wallet.cancelled": "The request was declined in the wallet.",
  "wallet.failed": "The wallet could not sign you in.",
};

/** A passkey or a wallet has not signed. The message is meant for the page's user. */
export class SignInError extends Error {
  override readonly name = "SignInError";
  readonly code: keyof typeof messages;

  constructor(code: SignInError["code"], cause?: unknown) {
    super(messages[code], { cause });
    this.code = code;
  }
}

/**
 * Derives a key from one of this site's passkeys, with WebAuthn's PRF extension. A passkey always gives the same address.
 *
 * @param name creates a new passkey, and so a new account, which the browser lists under this name
 * @throws SignInError
 */
export async function passkey(name?: string): Promise<Signer> {
  // With the same user id, a new passkey would overwrite the old one, and so lose its account.
  const id = crypto.getRandomValues(new Uint8Array(16));
  const ceremony =
    name === undefined
      ? WebAuthn.getCredential({ prf: true })
      : WebAuthn.createCredential({ prf: true, user: { name, id } });
  const { prf } = await ceremony.catch((error: unknown) => {
    throw new SignInError(classifyPasskeyError(error), error);
  });
  const privateKey = Secp256k1.fromPrf(prf);
  return {
    address: Address.fromPublicKey(Secp256k1.getPublicKey({ privateKey })),
    async sign(text) {
      const payload = PersonalMessage.getSignPayload(Hex.fromString(text));
      return Signature.toHex(Secp256k1.sign({ payload, privateKey }));
    },
  };
}

function classifyPasskeyError(error: unknown): SignInError["code"] {
  const { name, cause } = Object(error);
  // Browsers report a timeout, and a site without passkeys, like a cancellation.
  if (name === "NotAllowedError" || name === "AbortError") return "passkey.cancelled";
  if (/^WebAuthn\.(PrfNotSupported|PrfUnavailable|InvalidPrfOutput)Error$/.test(name))
    return "passkey.unsupported";
  return cause === undefined ? "passkey.failed" : classifyPasskeyError(cause);
}

/** The code with which a provider reports that its user has declined. */
const userRejected = 4001;

/**
 * Uses the current account of a wallet. The wallet may be on any chain, and sends no transaction.
 * @throws SignInError
 */
export async function wallet(
  provider = (globalThis as { ethereum?: WalletProvider }).ethereum,
): Promise<Signer> {
  if (provider === undefined) throw new SignInError("wallet.missing");
  const request = (method: string, params: readonly unknown[] = []) =>
    provider.request({ method, params }).catch((error: unknown) => {
      const isDeclined = Object(error).code === userRejected;
      throw new SignInError(isDeclined ? "wallet.cancelled" : "wallet.failed", error);
    });
  const [address] = (await request("eth_requestAccounts")) as readonly string[];
  if (address === undefined) throw new SignInError("wallet.cancelled");
  return {
    address,
    sign: async (text) => String(await request("personal_sign", [Hex.fromString(text), address])),
  };
}
