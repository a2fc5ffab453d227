/** Says why a sidecar is not signed in. */
import { chooseWaitPauseMs } from "../../node/src/runtime/lib/waitPause.ts";
import { RefusedError } from "../clusterAccess/request.ts";
import { describeError } from "../lib/failure.ts";
import { describeObstacles } from "./describeObstacles.ts";
import { findObstacles, type Standing } from "./obstacles.ts";
import { NotAllowedError } from "./workloadLogin.ts";

type ExplainerOptions = Parameters<typeof describeObstacles>[2] & {
  readonly readStanding: (() => Promise<Standing>) | undefined;
  /** The pause between two reads of the contracts grows while a problem lasts, because each read costs RPC calls. */
  readonly pauseMsMin: number;
  readonly getPauseMsMax: () => number;
};

export type Explainer = {
  /** It never rejects. */
  explain(error: unknown): Promise<string>;
  /** Call this when a member has accepted the workload, which shows that the last read is out of date. */
  reset(): void;
};

type LastRead = {
  readonly firstReadMs: number;
  readonly nextReadMs: number;
  /** null if the contracts could not be read. */
  readonly standing: Standing | null;
};

export const waitingForMembers = "Waiting for the members to read the workload's roles.";

export function createExplainer(options: ExplainerOptions): Explainer {
  const { readStanding, hasNamespace, pauseMsMin, getPauseMsMax } = options;
  let last: LastRead | null = null;

  async function readIfDue(read: () => Promise<Standing>): Promise<Standing | null> {
    const nowMs = performance.now();
    if (last !== null && nowMs < last.nextReadMs) return last.standing;
    const firstReadMs = last?.firstReadMs ?? nowMs;
    const nextReadMs = nowMs + chooseWaitPauseMs(nowMs - firstReadMs, pauseMsMin, getPauseMsMax());
    last = { firstReadMs, nextReadMs, standing: await read().catch(() => null) };
    return last.standing;
  }

  return {
    async explain(error) {
      const problem = `Waiting to sign in: ${describeError(error)}`;
      // A member looks for the user before it checks the machine.
      const isKnownUser = error instanceof RefusedError && error.status === 403;
      const isRefusal = isKnownUser || error instanceof NotAllowedError;
      if (!isRefusal || readStanding === undefined) return problem;
      const standing = await readIfDue(readStanding);
      if (standing === null)
        return `${problem}\nThere may be further obstacles, because the contracts could not be read.`;
      const obstacles = findObstacles(standing, { hasNamespace, isKnownUser });
      if (obstacles.missing.length > 0)
        return describeObstacles(standing.workload, obstacles, options);
      return [
        isKnownUser ? problem : waitingForMembers,
        "The contracts allow this version, its machine, its OS image and its KMS. Members read a change within a minute, by default.",
      ].join("\n");
    },
    reset() {
      last = null;
    },
  };
}
