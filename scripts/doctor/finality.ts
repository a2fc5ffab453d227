/** Checks whether a KMS that reads only final blocks, as Phala Cloud's does, has seen all changes. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { type App, formatTimeLeft, readFinality } from "../deploy/transactions/finality.ts";
import { type Diagnosis, doubtful, healthy } from "../diagnoses/diagnosis.ts";
import { describeError } from "../lib/failure.ts";

const check = "finality";

export async function checkFinality(rpc: Endpoint, app: App): Promise<readonly Diagnosis[]> {
  try {
    const { state, lagSeconds } = await readFinality(rpc, app);
    const lag = formatTimeLeft(lagSeconds);
    if (state === "final") return [healthy(check, `all changes are final; a new one takes ${lag}`)];
    if (state === "unknown") {
      const summary = `changes are final after ${lag}; ${rpc.name} cannot tell if all are`;
      return [
        doubtful(check, summary, "allow that long after each change, as `doctor --wait` does"),
      ];
    }
    const summary = `a change is not final yet, so Phala Cloud's KMS ignores it for up to ${lag}`;
    return [
      doubtful(check, summary, "start no CVM there until then: `doctor --wait` waits for it"),
    ];
  } catch (error) {
    return [
      doubtful(check, describeError(error), "allow 20 minutes after each change on Phala Cloud"),
    ];
  }
}
