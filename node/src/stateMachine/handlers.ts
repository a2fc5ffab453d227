/** Finds the handler for a command: in etcd's API, or in the services that the node was started with. */
import type { Steps } from "../store/steps.ts";
import { authHandlers } from "./etcd/authHandlers.ts";
import { storeHandlers } from "./etcd/storeHandlers.ts";
import type { Handler, Outcome } from "./handlerTypes.ts";
import { increment } from "./legacyCounter.ts";
import { raiseVersion } from "./raiseVersion.ts";
import type { Transaction } from "./transaction.ts";

/** Handlers by the service name in requests. */
export type Handlers = Readonly<Record<string, Handler>>;

const builtInHandlers: Handlers = {
  counter: increment,
  "cluster-version": raiseVersion,
  ...storeHandlers,
  ...authHandlers,
};

export function handle(
  transaction: Transaction,
  { service, command }: { readonly service: string; readonly command: string },
  {
    added = {},
    isRepeated = false,
  }: { readonly added?: Handlers | undefined; readonly isRepeated?: boolean },
): Outcome | Steps<Outcome> {
  const candidates = Object.hasOwn(builtInHandlers, service) ? builtInHandlers : added;
  const handler = Object.hasOwn(candidates, service) ? candidates[service] : undefined;
  if (handler === undefined) {
    const reason = `no service is named "${service}" at the leader: expected the same services at all members`;
    return { kind: "refused", reason };
  }
  return handler(transaction, command, isRepeated);
}

/** Whether the command belongs to an added service and not to the node itself. */
export function isService({ service }: { readonly service: string }): boolean {
  return !Object.hasOwn(builtInHandlers, service);
}
