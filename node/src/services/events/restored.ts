/**
 * Decides which contracts a restored cluster follows.
 *
 * Under the same contract, all sources go on where the backup stopped. Otherwise a source of the backup is dropped if
 * it is on another chain, if it is bound to the old membership contract, or if this cluster followed another contract
 * under that name before the restore. The cluster's own sources then take the free names.
 *
 * An address on another chain is never followed in place of the old one: anybody may have put a contract there.
 */
import type { RestoredContext } from "../../framework/service.ts";
import { addName, formatNames, noNames } from "../restored.ts";
import { membershipSource } from "./daemon.ts";
import type { Source, tables } from "./quorum.ts";
import { deletePositions, deleteSourceRows, startFollowing } from "./sources.ts";
import { builtInSources } from "./tables.ts";

type Context = RestoredContext<typeof tables>;

/** A job book accepts only the proofs of its own membership contract's members. */
const boundSources = [membershipSource, "jobbook"];

export function adaptEvents(context: Context): readonly string[] {
  const dropped = [...context.sources.entries()].filter(([name, source]) =>
    isDropped(context, name, source),
  );
  const notes = context.carried === undefined ? describeDropped(context, new Map(dropped)) : [];
  const [[name] = []] = dropped;
  if (name === undefined) {
    deleteFormerReports(context);
    if (!context.origin.isSameContract) followOwnSources(context);
    if (!context.origin.isSameChain) resetChainTime(context);
    return notes;
  }
  deletePositions(context, name);
  if (deleteSourceRows(context, name)) context.sources.delete(name);
  context.repeat(null);
  return notes;
}

function isDropped({ origin, replaced }: Context, name: string, { address }: Source): boolean {
  if (origin.isSameContract) return false;
  const isReplaced = (replaced.sources.get(name)?.address ?? address) !== address;
  return !origin.isSameChain || boundSources.includes(name) || isReplaced;
}

function deleteFormerReports({ told, alarms, cluster }: Context): void {
  for (const rows of [told, alarms]) {
    for (const [id] of rows.entries()) {
      if (!cluster.members.includes(id.slice(id.indexOf("/") + 1))) rows.delete(id);
    }
  }
}

function followOwnSources(context: Context): void {
  for (const [name, source] of context.replaced.sources.entries()) {
    if (!context.sources.has(name)) startFollowing(context, name, source);
  }
}

/** The new chain's clock may be behind the old one's. Jobs need some time, so it is estimated if it is unknown. */
function resetChainTime({ chainTime, replaced, now }: Context): void {
  const [oldTime, ownTime] = [chainTime.get(), replaced.chainTime.get()];
  if (ownTime !== undefined) chainTime.set(ownTime);
  else if (oldTime !== undefined) {
    const timestamp = Math.min(oldTime.timestamp, Math.floor(now / 1_000));
    chainTime.set({ block: 0, hash: "", timestamp });
  }
}

function describeDropped({ replaced }: Context, dropped: ReadonlyMap<string, Source>): string[] {
  const isMissing = (name: string) => dropped.has(name) && !replaced.sources.has(name);
  const others = [...dropped]
    .filter(([name]) => !builtInSources.includes(name))
    .map(([name, { address }]) => `${name} (${address})`)
    .reduce(addName, noNames);
  const notes = [
    others.count > 0 &&
      `These event sources were on the old chain, so they are deleted with their events: ${formatNames(others)}. Follow this chain's contracts with PUT /api/v1/events/sources/NAME. Services then get those contracts' events from the first one on.`,
    isMissing("jobbook") &&
      "The members follow no job book yet. `dstack-cluster deploy --job-book` creates it. The first `dstack-cluster job post` makes them follow it, and needs an operator's --token if permissions are on.",
    isMissing("governor") &&
      "The governance contracts were on the old chain. `dstack-cluster deploy --governed ACCOUNT` creates new ones, and `dstack-cluster governance ADDRESS` makes the members follow them. A local cluster has its own already, and needs only `dstack-cluster governance`.",
    isMissing("deploymentbook") &&
      "The deployment book was on the old chain. Its deployments keep running, and `dstack-cluster deployment book` sets up a new book.",
  ];
  return notes.filter((note) => note !== false);
}
