/** A store with one member, which commits every request at once. */

import { term } from "../../node/src/consensus/state/ids.ts";
import type { AnyService } from "../../node/src/framework/anyService.ts";
import { createHandlers } from "../../node/src/framework/command.ts";
import type { Host } from "../../node/src/framework/commandTypes.ts";
import type { StoreAccess } from "../../node/src/runtime/api/storeAccess.ts";
import { CallError } from "../../node/src/runtime/calls/calls.ts";
import { measureStoreSize } from "../../node/src/runtime/state/replicated.ts";
import { aliases, services } from "../../node/src/services/registry.ts";
import {
  createLookup,
  type ExternalAuth,
  withExternalAuth,
} from "../../node/src/stateMachine/etcd/rights.ts";
import type { Handlers } from "../../node/src/stateMachine/handlerTypes.ts";
import type { DeclaredProtection } from "../../node/src/stateMachine/owners/protection.ts";
import { encodeRequest } from "../../node/src/stateMachine/request.ts";
import { finish } from "../../node/src/store/steps.ts";
import type { ValueWriter } from "../../node/src/store/storedValues.ts";
import { createCurrentMachine, storeOptions } from "./storeCommands.ts";

/** The member's URL. */
export const loneUrl = "http://127.0.0.1:8081";
export const loneCluster = {
  chainId: 31_337,
  contract: `0x${"33".repeat(20)}`,
  members: [],
  departing: [],
  slots: {},
};
export const loneHost: Host = {
  leader: () => loneUrl,
  cluster: () => loneCluster,
  nowMs: () => 0,
  runInServiceScope: (_service, run) => run(),
  onFailure: () => undefined,
  onDuration: () => undefined,
};
const ownHandlers = createHandlers(services, loneHost, aliases);

/**
 * Requests may have idempotency keys.
 * @param others used instead of the node's services
 */
export function loneStore(
  options: ExternalAuth & {
    readonly quotaBytes?: number;
    readonly handlers?: Handlers;
    readonly nowMs?: () => number;
    readonly protection?: DeclaredProtection;
    readonly values?: ValueWriter;
  } = {},
  others: readonly AnyService[] | null = null,
): StoreAccess {
  const { quotaBytes = Number.POSITIVE_INFINITY, nowMs = () => 1_000 } = options;
  const handlers = others === null ? ownHandlers : createHandlers(others, loneHost);
  const machine = createCurrentMachine({ ...storeOptions, handlers, ...options });
  const listeners = new Set<() => void>();
  let index = 0;
  return {
    async executeRequest(request) {
      index += 1;
      const position = { index, term: term(1), timeMs: nowMs() };
      const encoded = encodeRequest({ idempotencyKey: null, ...request });
      const proposed = machine.propose(encoded, position);
      if (proposed.payload === null) throw new CallError(proposed.fault, "refused");
      const outcome = machine.apply({ ...position, payload: proposed.payload });
      for (const listener of listeners) listener();
      if (outcome?.kind === "applied") return outcome;
      throw new CallError(outcome?.fault ?? { code: "leader.lost" }, "refused");
    },
    async read(_consistency, read) {
      const [store, at] = [machine.store(), machine.committed()];
      return read(store, at, withExternalAuth(createLookup(store, at.system), options));
    },
    subscribe(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    size: () => measureStoreSize(machine.store(), { quotaBytes: quotaBytes }),
    copy: async () => ({ listing: finish(machine.listClientData()), release: () => undefined }),
  };
}
