/** Lists the operations that wait in the owner's timelock, as `verify` does. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../deploy/deployment.ts";
import { hasTimelock, listNotices } from "../verify/timelock/describePending.ts";
import { listPending, unreadOperations } from "../verify/timelock/listPending.ts";
import { type Diagnosis, doubtful, healthy } from "./diagnosis.ts";

const check = "timelock";

export async function checkTimelock(rpc: Endpoint, address: string): Promise<readonly Diagnosis[]> {
  const contract = address.toLowerCase() as Address;
  const pending = await listPending([rpc], { contract }).catch(() => unreadOperations);
  const notices = listNotices(pending);
  if (notices.length > 0) return notices.map(({ found, remedy }) => doubtful(check, found, remedy));
  return hasTimelock(pending) ? [healthy(check, "no operation is pending")] : [];
}
