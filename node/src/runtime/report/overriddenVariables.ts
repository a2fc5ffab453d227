/** The variables that count only until the store has a value of its own. */
import { createLookup, rootKey } from "../../stateMachine/etcd/rights.ts";
import { readSuspectAfterMs } from "../../stateMachine/suspicionTimeout.ts";
import type { Moment, Store } from "../../store/store.ts";

export const overrideCauses = {
  ROOT_PASSWORD: {
    cause: "the user root has been changed in the store",
    remedy: "set its password with `etcdctl user passwd root`",
  },
  SUSPECT_AFTER_MS: {
    cause: "a vote has set it",
    remedy: "change it with `dstack-cluster governance propose`",
  },
} as const;

export function listOverriddenVariables(store: Store, moment: Moment): readonly string[] {
  return [
    ...(createLookup(store, moment.system)(rootKey) === null ? [] : ["ROOT_PASSWORD"]),
    ...(readSuspectAfterMs(store, moment) === null ? [] : ["SUSPECT_AFTER_MS"]),
  ];
}
