/** Pages' sessions, signed by another library than the page's. */
import { keccak256, toHex } from "viem";
import { privateKeyToAccount } from "viem/accounts";
import { encodeSession, formatSessionText, type Session } from "../../node/src/sealed/session.ts";

export const site = "https://notes.example";

export function createVisitor(name: string) {
  const account = privateKeyToAccount(keccak256(toHex(name)));
  const address = account.address.toLowerCase();
  return {
    address,
    signText: (message: string) => account.signMessage({ message }),
    async signSession(
      chain: Parameters<typeof formatSessionText>[0],
      fields: Pick<Session, "issuedMs" | "index" | "stamp"> & Partial<Session>,
    ): Promise<string> {
      const session = { site, address, ...fields };
      const signature = await account.signMessage({ message: formatSessionText(chain, session) });
      return encodeSession({ signature, ...session });
    },
  };
}
