/**
 * Root's login at the members of a cluster in the production shape, for tools that have started those members themselves,
 * and so do not verify their keys.
 */

import { RefusedError } from "../clusterAccess/request.ts";
import { anyKey } from "../clusterAccess/tls.ts";
import { callOnce } from "../store/etcd.ts";

export type RootLogin = {
  /**
   * Each member issues its own token, because a member with a wrong clock disagrees with the others on its expiry.
   * @param url the member's URL
   * @returns `null` if the member cannot sign root in now
   */
  token(url: string): Promise<string | null>;
  /** Call this when the member has refused the token. */
  discard(url: string, token: string): void;
  /** Call this before root's password is changed. The previous one is still tried, because the change may fail. */
  expectPassword(password: string): void;
};

const timeoutMs = 3_000;

export function createRootLogin(firstPassword: string): RootLogin {
  const tokens = new Map<string, string>();
  const signIns = new Map<string, Promise<string | null>>();
  let passwords = [firstPassword];

  async function signIn(url: string): Promise<string | null> {
    const target = { url, pin: anyKey, timeoutMs };
    for (const password of passwords) {
      try {
        const response = await callOnce(target, "auth/authenticate", { name: "root", password });
        const { token } = response as { readonly token: string };
        tokens.set(url, token);
        return token;
      } catch (error) {
        const isRefused = error instanceof RefusedError && error.status < 500;
        if (!isRefused) return null;
      }
    }
    return null;
  }

  return {
    async token(url) {
      const token = tokens.get(url);
      if (token !== undefined) return token;
      const pending = signIns.get(url) ?? signIn(url).finally(() => signIns.delete(url));
      signIns.set(url, pending);
      return await pending;
    },
    discard(url, token) {
      if (tokens.get(url) === token) tokens.delete(url);
    },
    expectPassword(password) {
      passwords = [password, ...passwords.slice(0, 1)];
    },
  };
}
