/** Lets the leader record each new grant of the role `private`. See stateMachine/private/grants.ts for the reason. */
import { ownersVersion, readClusterVersion } from "../../stateMachine/clusterVersion.ts";
import { privateRole } from "../../stateMachine/etcd/rights.ts";
import {
  type GrantsCommand,
  grantsStartKey,
  isGrantHonoured,
  recordGrantsService,
} from "../../stateMachine/private/grants.ts";
import { encodeRequest } from "../../stateMachine/request.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Replicated } from "../state/replicated.ts";
import type { ContractStatus } from "./contractStatus.ts";

export type GrantRecorderOptions = Pick<ContractStatus, "chainView"> &
  Pick<Replicated, "read"> & {
    readonly contract: string;
    readonly nowMs: () => number;
    /** Proposes a request without waiting for its outcome. */
    readonly propose: (request: Uint8Array) => void;
  };

/** A request may be lost or refused, so it is repeated after this time. */
const retryMs = 1_000;

export function createGrantRecorder(options: GrantRecorderOptions): Sweeper {
  const { contract, chainView, read, nowMs, propose } = options;
  let requestedMs = Number.NEGATIVE_INFINITY;
  return {
    sweep(serving) {
      const view = chainView()?.view;
      if (serving?.isSelf !== true || view === undefined || nowMs() - requestedMs < retryMs) return;
      const users = view.workloads.flatMap(({ user, role }) => (role === privateRole ? user : []));
      const isDue = read((store, moment, lookup) => {
        if (readClusterVersion(store, moment) < ownersVersion) return false;
        if (lookup(grantsStartKey) === null) return true;
        return users.some((user) => !isGrantHonoured(lookup, contract, user));
      });
      if (!isDue) return;
      requestedMs = nowMs();
      const command: GrantsCommand = { contract, block: Number(view.block.number), users };
      propose(
        encodeRequest({
          caller: null,
          idempotencyKey: null,
          service: recordGrantsService,
          command: JSON.stringify(command),
        }),
      );
    },
  };
}
