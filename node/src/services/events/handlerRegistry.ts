/**
 * The event handlers of this node. A user's service imports another copy of this module than the node does, which
 * runs its bundle or its sources. So the copies keep their state in one global property.
 */
import type { Timer } from "../../framework/service.ts";

export type Handler = {
  readonly id: string;
  readonly source: string;
  readonly timer: Timer<null>;
  readonly byAnyone: boolean;
  readonly forgets: boolean;
};

type Registry = {
  readonly handlers: Handler[];
  /** Services that are switched off at this node. */
  readonly disabledServices: Set<string>;
};

const registryKey = Symbol.for("dstack-cluster.eventHandlers");
const globals = globalThis as { [registryKey]?: Registry };
globals[registryKey] ??= { handlers: [], disabledServices: new Set() };

export const { handlers, disabledServices } = globals[registryKey];
