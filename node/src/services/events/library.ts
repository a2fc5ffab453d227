/** `dstack-cluster/events`: lets a user's service handle the events of contracts. */
import { onEvents as handleEvents } from "./handlers.ts";
import { onChain as chainTables } from "./tables.ts";

export type { HandlerOptions } from "./handlers.ts";
export type { ChainEvent } from "./tables.ts";

/** The tables that `onEvents` needs. Add them to the service's own: `service("shop", { ...onChain, orders })`. */
export const onChain = chainTables;

/**
 * Calls the handler with each event of a source, exactly once and in order. It runs like a command. Events that the
 * chain reverts are delivered again with `state: "reverted"`, newest first.
 */
export const onEvents = handleEvents;
