/** Shows that the new cluster takes writes from root, over a connection that ends in a verified enclave. */
import { z } from "zod";
import { readCondition } from "../../clusterAccess/conditions.ts";
import { createTransport } from "../../clusterAccess/transport.ts";
import { waitUntilSolved } from "./wait.ts";

export const firstKey = { key: "greeting", value: "hello" } as const;

const callTimeoutMs = 30_000;
const tokenSchema = z.object({ token: z.string() });

/** Leaves the key alone if it exists. @returns false if root's password is another one */
export async function writeFirstKey(
  { endpoint, pin }: { readonly endpoint: string; readonly pin: string },
  password: string,
): Promise<boolean> {
  const [key, value] = [firstKey.key, firstKey.value].map((text) =>
    Buffer.from(text).toString("base64"),
  );
  const post = (path: string, body: object, headers = {}) =>
    createTransport({ pin }).fetch(new URL(path, endpoint), {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(callTimeoutMs),
    });
  let isWritten = false;
  await waitUntilSolved("the first key", async () => {
    const login = await post("/v3/auth/authenticate", { name: "root", password });
    if (!login.ok) {
      const body = await login.json().catch(() => null);
      return readCondition(body) === "authFailed"
        ? null
        : `signing in: status ${login.status}, ${JSON.stringify(body)}`;
    }
    const transaction = {
      compare: [{ key, target: "CREATE", result: "EQUAL", create_revision: "0" }],
      success: [{ request_put: { key, value } }],
    };
    const { token } = tokenSchema.parse(await login.json());
    const response = await post("/v3/kv/txn", transaction, { authorization: token });
    isWritten = response.ok;
    return isWritten ? null : `status ${response.status}, ${await response.text()}`;
  });
  return isWritten;
}
