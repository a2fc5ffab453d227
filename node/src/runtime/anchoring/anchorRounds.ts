/**
 * The leader's anchors for waiting calls. A round commits an entry, has it certified, and sends one transaction. Requests that
 * arrive meanwhile share the next round. A failed round is not repeated here: members ask again while their calls wait.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Certificate } from "../../consensus/checkpoints/checkpoint.ts";
import type { Term } from "../../consensus/state/ids.ts";
import { ClusterError, getErrorMessage } from "../../errors.ts";
import { toChargeRequest } from "../../stateMachine/anchorBudgets.ts";
import { isRequestObsolete } from "../contract/contractRequests.ts";
import { trackRepeatedFailures } from "../lib/repeatedFailures.ts";
import { commit } from "../memberCore.ts";
import type { AnchoringOptions } from "./options.ts";

type Position = { readonly index: number; readonly term: Term };
export type AnchorRounds = {
  /** Resolves with an entry that was appended after this call, once its anchor is mined; null if the round has failed. */
  join(app: string): Promise<Position | null>;
  /** The result of the newest round, which may not have ended yet. */
  last(): Promise<Position | null>;
};
type Round = { readonly apps: Set<string>; readonly result: Promise<Position | null> };

/** Lets calls that began together join the same round. */
const gatherMs = 25;
/** Each round costs every member a state hash and a signature. */
const spacingMs = 250;
const failurePauseMs = 1_000;
const certifyMsMax = 5_000;

export function createAnchorRounds(options: AnchoringOptions): AnchorRounds {
  const { member, chain, anchorsPerDay: perDay, count, log } = options;
  const failures = trackRepeatedFailures();
  let open: Round | null = null;
  let previous: Promise<Position | null> = Promise.resolve(null);
  let earliestMs = 0;
  /** Apps pay only for anchors that are mined, which may happen after the round. This has each app's oldest unpaid entry. */
  const unpaid = new Map<string, number>();

  /** Appends an entry even if no app has to pay. */
  async function chargeUpTo(anchoredIndex: number): Promise<Position> {
    const apps = [...unpaid].filter(([, index]) => index <= anchoredIndex).map(([app]) => app);
    const position = await commit(member, toChargeRequest({ apps, perDay }));
    for (const app of apps) {
      unpaid.delete(app);
      count("app_anchors_total", { app });
    }
    return position;
  }

  async function anchor(apps: ReadonlySet<string>): Promise<Position> {
    const entry = await chargeUpTo(member.chainView()?.view.view.anchor?.index ?? 0);
    const certificate = await certify(options, entry);
    const { signatures } = member.signing.certificates.format(certificate);
    for (const app of apps) if (!unpaid.has(app)) unpaid.set(app, entry.index);
    await chain
      .anchor({ checkpoint: certificate.checkpoint, signatures })
      .then(() => member.runner.input({ kind: "anchor-mined", certificate }))
      .catch((error: unknown) => {
        // A regular anchor, or another leader's, has come first.
        if (!(error instanceof ClusterError && isRequestObsolete(error.fault))) throw error;
      });
    await chargeUpTo(entry.index).catch(() => undefined);
    failures.reset();
    return entry;
  }

  async function run(apps: ReadonlySet<string>): Promise<Position | null> {
    await pause(Math.max(gatherMs, earliestMs - performance.now()));
    open = null;
    if (options.signal.aborted) return null;
    earliestMs = performance.now() + spacingMs;
    try {
      return await anchor(apps);
    } catch (error) {
      earliestMs = performance.now() + failurePauseMs;
      log[failures.chooseLevel("anchor")](
        { reason: getErrorMessage(error) },
        "an anchor for apps' calls failed, and will be retried while they wait",
      );
      return null;
    }
  }

  return {
    join(app) {
      if (open === null) {
        const apps = new Set<string>();
        open = { apps, result: previous.then(() => run(apps)) };
        previous = open.result;
      }
      open.apps.add(app);
      return open.result;
    },
    last: () => previous,
  };
}

async function certify(
  { member, signal }: AnchoringOptions,
  { index, term }: Position,
): Promise<Certificate> {
  const { runner, signing } = member;
  const startMs = performance.now();
  while (runner.replica().leadership?.term === term) {
    const certificate = await signing.certificates.newest();
    if (certificate !== null && certificate.checkpoint.index >= index) return certificate;
    const waitedMs = performance.now() - startMs;
    if (waitedMs > certifyMsMax)
      throw new Error(`no quorum has signed a checkpoint for entry ${index}`);
    runner.input({ kind: "checkpoint-requested", index });
    await pause(5 + waitedMs / 10, undefined, { signal });
  }
  throw new Error(`the term ${term} has ended`);
}
