/**
 * Root's login at the members of a cluster in the production shape, for tools that have started those members themselves,
 * and so do not verify their keys.
 */
import { z } from "zod";
import { post } from "../clusterAccess/request.ts";
import { readJson } from "../lib/readJson.ts";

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
const tokenSchema = z.object({ token: z.string() });

export function createRootLogin(firstPassword: string): RootLogin {
  const tokens = new Map<string, string>();
  const signIns = new Map<string, Promise<string | null>>();
  let passwords = [firstPassword];

  async function signIn(url: string): Promise<string | null> {
    for (const password of passwords) {
      const credentials = { name: "root", password };
      const response = await post(`${url}/v3/auth/authenticate`, credentials, timeoutMs).catch(
        () => null,
      );
      if (response === null || response.status >= 500) return null;
      const body = readJson(response.text, tokenSchema);
      if (!body.ok) continue;
      tokens.set(url, body.value.token);
      return body.value.token;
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
