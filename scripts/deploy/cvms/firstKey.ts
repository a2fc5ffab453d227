/** Shows that the new cluster takes writes from root, over a connection that ends in a verified enclave. */

import { hasCondition } from "../../clusterAccess/conditions.ts";
import { callOnce } from "../../store/etcd.ts";
import { waitUntilSolved } from "./wait.ts";

export const firstKey = { key: "greeting", value: "hello" } as const;

const callTimeoutMs = 30_000;

/** Leaves the key alone if it exists. @returns false if root's password is another one */
export async function writeFirstKey(
  { endpoint, pin }: { readonly endpoint: string; readonly pin: string },
  password: string,
): Promise<boolean> {
  const target = { url: endpoint, pin, timeoutMs: callTimeoutMs };
  const key = btoa(firstKey.key);
  const transaction = {
    compare: [{ key, target: "CREATE", result: "EQUAL", create_revision: "0" }],
    success: [{ request_put: { key, value: btoa(firstKey.value) } }],
  };
  let isWritten = false;
  await waitUntilSolved("the first key", async () => {
    try {
      const asRoot = { ...target, user: { name: "root", password } };
      await callOnce(asRoot, "kv/txn", transaction);
      isWritten = true;
    } catch (error) {
      if (!hasCondition(error, "authFailed")) throw error;
    }
    return null;
  });
  return isWritten;
}
