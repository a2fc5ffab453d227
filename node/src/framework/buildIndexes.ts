/** Brings a service's indexes up to date, outside of its calls. */
import { toPublicKey } from "../stateMachine/owners/layout.ts";
import type { Steps } from "../store/steps.ts";
import type { Store } from "../store/store.ts";
import type { AnyService } from "./anyService.ts";
import { listIndexedTables } from "./context.ts";
import { openIndex, updateInSteps } from "./indexes.ts";

/** Each step runs the service's code for one round. There is no step if nothing has changed. */
export function* buildIndexes(service: AnyService, store: Store): Steps<void> {
  for (const table of listIndexedTables(service)) {
    const { declaration } = openIndex(store, table);
    // A table that becomes private is read at its public keys, until its rows are moved.
    const prefixes = [table.keyPrefix, toPublicKey(table.keyPrefix)];
    for (const { keyPrefix, declaration: other } of store.tableIndexes)
      if (other === declaration && prefixes.includes(keyPrefix))
        yield* updateInSteps(store, { ...table, keyPrefix });
  }
}
