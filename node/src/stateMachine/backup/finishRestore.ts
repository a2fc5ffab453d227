/**
 * The last steps of a restore, one per command: raise the revision, let each service adapt its tables, and open the
 * cluster. They cannot share a command, because each service may fill a whole log entry.
 */
import { getErrorMessage } from "../../errors.ts";
import { noBytes, prefixInterval, toBytes } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import { fromUtf8, toUtf8 } from "../../store/utf8.ts";
import type { Handlers } from "../handlerTypes.ts";
import { decodeProtection, encodeProtection, protectionKey } from "../owners/protectionRecord.ts";
import { importedKey, importsPrivateState } from "../private/grants.ts";
import { recordProtection, type Transaction } from "../transaction.ts";
import {
  type AdaptInput,
  type AdaptResult,
  type RestoreProgress,
  readReplaced,
} from "./progress.ts";

/** A client's key that records the restore. Writing it raises the revision. */
export const restoredKey = toBytes("dstack-cluster/restored");
const servicePrefix = "service/";
/** A round of a service may exceed its time limit only because the machine has paused. */
const attemptsMax = 5;

/** @returns the progress after this step, and whether it was the last one */
export function* finishRestore(
  transaction: Transaction,
  progress: RestoreProgress,
  handlers: Handlers,
): Steps<{ readonly progress: RestoreProgress; readonly isFinished: boolean }> {
  const { adaptedServices, notes } = progress;
  const services = Object.keys(handlers).map((name) => name.slice(servicePrefix.length));
  if (adaptedServices === null) {
    raiseRevision(transaction, progress);
    if (importsPrivateState(progress)) transaction.put("system", importedKey, toBytes("1"));
    if (progress.hasPrivateState !== true) markUnsigned(transaction);
    if (transaction.lookup(protectionKey) === null) recordProtection(transaction);
    const allNotes = listGeneralNotes(transaction, progress, services);
    return { progress: { ...progress, adaptedServices: [], notes: allNotes }, isFinished: false };
  }
  const service = services.find((name) => !adaptedServices.includes(name));
  if (service === undefined) {
    // Watches from older revisions now fail, which makes their clients list the keys again.
    transaction.compact(transaction.store.data.revision);
    return { progress, isFinished: true };
  }
  const round = yield* adaptService(transaction, progress, handlers, service);
  const failureCount = (progress.failureCount ?? 0) + 1;
  if (round.hasFailed && failureCount < attemptsMax)
    return { progress: { ...progress, failureCount }, isFinished: false };
  const next = {
    failureCount: 0,
    adaptedServices: round.carried === undefined ? [...adaptedServices, service] : adaptedServices,
    carried: round.carried,
    notes: [...notes, ...round.notes],
  };
  return { progress: { ...progress, ...next }, isFinished: false };
}

/** Root can forge a backup without private state, so its layouts must not get rows moved into a private table. */
function markUnsigned({ lookup, put }: Transaction): void {
  const services = decodeProtection(lookup(protectionKey));
  for (const [name, each] of services)
    services.set(name, {
      ...each,
      layout: each.layout && { ...each.layout, moving: [], isUnsigned: true },
    });
  if (services.size > 0) put("system", protectionKey, encodeProtection(services));
}

function raiseRevision(
  transaction: Transaction,
  { revision, bump, origin, staged, lostCount }: RestoreProgress,
): void {
  const record = {
    revision,
    contract: origin.contract,
    time: transaction.position.timeMs,
    ...(staged?.signed && { stateHash: staged.signed.stateHash, lostKeys: lostCount }),
    ...(origin.recovery && { recovery: origin.recovery.number }),
  };
  const modRevision = Math.max(revision + bump, transaction.revision);
  const revisions = { createRevision: modRevision, modRevision, version: 1 };
  transaction.restore(restoredKey, toBytes(JSON.stringify(record)), noBytes, revisions);
}

/** A service that fails must not keep the cluster closed, so its failure becomes a note. */
function* adaptService(
  transaction: Transaction,
  { origin, carried }: RestoreProgress,
  handlers: Handlers,
  service: string,
): Steps<AdaptResult & { readonly hasFailed?: true }> {
  try {
    const replaced = readReplaced(transaction.lookup) ?? [];
    const input: AdaptInput = { origin, carried, replaced };
    const command = toUtf8(JSON.stringify(["restored", input]));
    const started = handlers[servicePrefix + service]?.(transaction, command, "run");
    const outcome = started === undefined || "kind" in started ? started : yield* started;
    const result = outcome !== undefined && "result" in outcome ? outcome.result : "";
    if (!result.startsWith("200")) throw new Error(fromUtf8(result) ?? "");
    return JSON.parse(fromUtf8(result.slice(3)) ?? "") as AdaptResult;
  } catch (error) {
    yield* transaction.undo();
    const extent = carried === undefined ? "they are" : "some rows are";
    const note = `The service ${service} could not adapt its tables to this cluster, so ${extent} as in the backup: ${getErrorMessage(error)}`;
    return { notes: [note], hasFailed: true };
  }
}

function listGeneralNotes(
  transaction: Transaction,
  { origin, keptUsers, renumbered, isDrill, services: oldServices }: RestoreProgress,
  services: readonly string[],
): readonly string[] {
  const missingServices = oldServices.filter((name) => !services.includes(name));
  let effectCount = 0;
  transaction.visit("system", prefixInterval(toBytes("service/effect/")), () => {
    effectCount += 1;
    return true;
  });
  const notes = [
    keptUsers !== null &&
      `Permissions stay on, and these users keep the passwords that they have in this cluster: ${keptUsers.join(", ")}. Clients have to sign in again.`,
    renumbered > 0 &&
      `Keys that have a higher mod revision than before, because this cluster had already used theirs: ${renumbered}. A client that compares with a mod revision from the old cluster has to read its key again.`,
    missingServices.length > 0 &&
      `This cluster does not run these services of the old one: ${missingServices.join(", ")}. Their data is restored, and is used once you add them to SERVICES.`,
    effectCount > 0 &&
      (isDrill
        ? "This cluster has simulated quotes, so it holds all effects. To run those of a service, use `dstack-cluster effects --release NAME`."
        : `Effects that were pending at the time of the backup run again, with the same ids: ${effectCount}. If the old cluster finished one later, its receiver must recognize the id.`),
    origin.recovery !== undefined &&
      "If a service's wallet has sent transactions since the backup, its payments are held. docs/build/effects-and-events.md#held-payments shows how to review them.",
    origin.contract !== null &&
      !origin.isSameContract &&
      "Unless this is a local cluster, services have other secrets and wallets here, because those derive from the app's key. Fund the new wallets, and give them the roles of the old ones. Only CVMs of the old app can spend from the old wallets, or open what the old secrets encrypted.",
    origin.contract !== null &&
      !origin.isSameContract &&
      "Roles that the old contract's owner gave to workloads are on the chain, not in the backup. Give them again with `dstack-cluster workload`.",
  ];
  return notes.filter((note) => note !== false);
}
