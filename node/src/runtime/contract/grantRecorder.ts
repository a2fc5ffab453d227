/** Lets the leader record each new grant of the role `private`. See stateMachine/private/grants.ts for the reason. */
import { ownersVersion, readClusterVersion } from "../../stateMachine/clusterVersion.ts";
import { privateRole } from "../../stateMachine/etcd/reservedNames.ts";
import {
  type GrantsCommand,
  grantsStartKey,
  isGrantHonoured,
  recordGrantsService,
  toGrantKey,
} from "../../stateMachine/private/grants.ts";
import { encodeRequest } from "../../stateMachine/request.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Chain, Log } from "../ports.ts";
import type { Replicated } from "../state/replicated.ts";
import type { ContractStatus } from "./contractStatus.ts";

export type GrantRecorderOptions = Pick<ContractStatus, "chainView"> &
  Pick<Replicated, "read"> & {
    readonly contract: string;
    readonly publishGrant: Chain["publishGrant"];
    readonly log: Pick<Log, "warn">;
    readonly nowMs: () => number;
    /** Proposes a request without waiting for its outcome. */
    readonly propose: (request: Uint8Array) => void;
  };

/** A request may be lost or refused, so it is repeated after this time. */
const retryMs = 1_000;
/** The pause doubles with each failure on the chain, so that an empty wallet does not use up an RPC plan. */
const publishRetryMsMax = 300_000;

export function createGrantRecorder(options: GrantRecorderOptions): Sweeper {
  const { contract, chainView, read, nowMs, propose } = options;
  const publish = createPublisher(options);
  let requestedMs = Number.NEGATIVE_INFINITY;
  return {
    sweep(serving) {
      const view = chainView()?.view;
      if (serving?.isSelf !== true || view === undefined || nowMs() - requestedMs < retryMs) return;
      const users = view.workloads.flatMap(({ user, role }) => (role === privateRole ? user : []));
      const isDue = read((store, moment, lookup) => {
        if (readClusterVersion(store, moment) < ownersVersion) return false;
        if (lookup(grantsStartKey) === null) return true;
        return users.some((user) => !isGrantHonoured(lookup, toGrantKey(contract, user)));
      });
      if (!isDue || !publish(users)) return;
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

/** The returned function reports whether all of these grants are published, and publishes the others in the background. */
function createPublisher({
  publishGrant,
  nowMs,
  log,
}: GrantRecorderOptions): (users: readonly string[]) => boolean {
  const published = new Set<string>();
  let nextAttemptMs = Number.NEGATIVE_INFINITY;
  let pauseMs = retryMs;

  async function publishAll(users: readonly string[]): Promise<void> {
    nextAttemptMs = Number.POSITIVE_INFINITY;
    try {
      for (const user of users) {
        await publishGrant(user);
        published.add(user);
        pauseMs = retryMs;
      }
      nextAttemptMs = nowMs();
    } catch (error) {
      log.warn(
        { reason: String(error), retryMs: pauseMs },
        "a new grant of the role private is not honoured yet, because it could not be recorded in the contract",
      );
      nextAttemptMs = nowMs() + pauseMs;
      pauseMs = Math.min(2 * pauseMs, publishRetryMsMax);
    }
  }

  return (users) => {
    const missing = users.filter((user) => !published.has(user));
    if (missing.length > 0 && nowMs() >= nextAttemptMs) void publishAll(missing);
    return missing.length === 0;
  };
}
