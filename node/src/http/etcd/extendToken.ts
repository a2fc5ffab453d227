/** Asks the leader to record a token's use. The call that used the token neither waits for that nor fails with it. */
import type { NodeApi } from "../../runtime/nodeApi.ts";
import type { Lookup } from "../../stateMachine/etcd/rights.ts";
import {
  recordTokenUseService,
  shouldRecordUse,
  type TokenUse,
  tokenUsesMax,
} from "../../stateMachine/etcd/tokenUses.ts";
import { callMsMax, retryWithoutLeader } from "./context.ts";

/** Minimum time between two requests for one token. After a failure, a later use sends the next one. */
const repeatMs = 30_000;
/** When the last request was sent, by the token's id. */
const requestedMs = new Map<string, number>();

export function extendToken(service: NodeApi, lookup: Lookup, { id, endsMs }: TokenUse): void {
  const nowMs = service.timeMs();
  if (!shouldRecordUse(lookup, { id, endsMs }, nowMs)) return;
  if (Math.abs(nowMs - (requestedMs.get(id) ?? 0)) < repeatMs) return;
  if (requestedMs.size >= 2 * tokenUsesMax.total) requestedMs.clear();
  requestedMs.set(id, nowMs);
  const command = JSON.stringify({ id, endsMs });
  const request = { caller: null, service: recordTokenUseService, command };
  const signal = AbortSignal.timeout(callMsMax);
  const send = () => service.store.executeRequest(request, signal);
  // The caller is still reading the store, so the write starts afterwards.
  Promise.resolve()
    .then(() => retryWithoutLeader({ signal }, send, { isRepeatable: true }))
    .catch(() => undefined);
}
