/**
 * Lists the state at a checkpoint that a quorum has signed, while the cluster keeps writing.
 *
 * Signatures arrive some time after the state that they cover. So the member keeps its history from the start of the
 * request, waits for a checkpoint that is at least as new, and then reads the store as of that checkpoint.
 */

import type { Certificate } from "../../consensus/checkpoints/checkpoint.ts";
import { recordsAt } from "../../store/snapshot.ts";
import { type Steps, sortSteps } from "../../store/steps.ts";
import type { Moment, Store } from "../../store/store.ts";
import type { Version } from "../../store/version.ts";
import { CallError } from "../calls/calls.ts";
import { clientWork } from "../lib/clientWork.ts";
import type { Certificates } from "../proofs/certificates.ts";
import type { Certified } from "../proofs/certified.ts";
import { ProofError } from "../proofs/proofs.ts";
import type { Replicated } from "../state/replicated.ts";
import type { StateHold } from "../state/stateHold.ts";

export type SignedState<Extra> = {
  readonly moment: Moment;
  readonly certified: Certified;
  readonly system: readonly Version[];
  /** In the order of their mod revisions. */
  readonly data: readonly Version[];
  readonly extra: Extra;
  /** Until this is called, the values stay readable, whatever is compacted. */
  readonly release: () => void;
};

export type SignedStateOptions = {
  readonly replicated: Pick<Replicated, "hold">;
  readonly certificates: Certificates;
  /** Appends an entry, so that an idle cluster makes a checkpoint too. */
  readonly requestCheckpoint: () => Promise<unknown>;
  /** Maximum time to wait for the signatures. */
  readonly msMax: number;
  readonly nowMs: () => number;
  /** Resolves a little later, when there may be a new certificate. */
  readonly pause: () => Promise<unknown>;
};

/**
 * @param readExtra reads anything else that is needed from that state
 * @throws ProofError proof.unsigned; CallError; whatever `requestCheckpoint` throws
 */
export async function listSignedState<Extra>(
  options: SignedStateOptions,
  readExtra: (store: Store, moment: Moment) => Steps<Extra>,
): Promise<SignedState<Extra>> {
  const hold = options.replicated.hold();
  try {
    const { certificate, moment } = await waitForCertificate(options, hold);
    const certified = options.certificates.format(certificate);
    const lists = await clientWork.runSteps(listKeys(hold.store, moment));
    if (moment.system < hold.store.data.purged.system) {
      const reason = "an owner has erased private history while the state was listed: try again";
      throw new CallError({ code: "command.failed", reason }, reason);
    }
    await clientWork.runSteps(hold.narrowValues([lists.data], "backup"));
    const extra = await clientWork.runSteps(readExtra(hold.store, moment));
    return { moment, certified, ...lists, extra, release: hold.releaseValues };
  } catch (error) {
    hold.releaseValues();
    throw error;
  } finally {
    hold.releaseHistory();
  }
}

async function waitForCertificate(
  { certificates, requestCheckpoint, msMax, nowMs, pause }: SignedStateOptions,
  hold: StateHold,
): Promise<{ readonly certificate: Certificate; readonly moment: Moment }> {
  const sinceMs = nowMs();
  for (let isFirst = true; ; isFirst = false) {
    const certificate = await certificates.newest();
    const moment = certificate === null ? null : hold.findMoment(certificate.checkpoint);
    if (certificate !== null && moment !== null) return { certificate, moment };
    const waitedMs = Math.round(nowMs() - sinceMs);
    if (waitedMs >= msMax) {
      const message = `no quorum of the members has signed this member's state within ${waitedMs} ms: try again, or ask another member`;
      throw new ProofError({ code: "proof.unsigned", waitedMs }, message);
    }
    await (isFirst ? requestCheckpoint() : pause());
  }
}

export function* listKeys(
  store: Store,
  moment: Moment,
): Steps<Pick<SignedState<null>, "system" | "data">> {
  const lists = { system: [] as Version[], data: [] as Version[] };
  for (const space of ["system", "data"] as const) {
    for (const record of recordsAt(store[space], moment[space])) {
      if (record === null) yield;
      else lists[space].push(record);
    }
  }
  const data = yield* sortSteps(lists.data, (a, b) => a.modRevision - b.modRevision);
  return { system: lists.system, data };
}
