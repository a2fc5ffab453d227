/** Connects a member to the store's files on its own disk, and to the store's files on the other members. */

import { setTimeout as pause } from "node:timers/promises";
import type { FilesFetched } from "../../consensus/input.ts";
import { preventFreeing } from "../../consensus/state/freeable.ts";
import { type Boot, isPlaceholder } from "../../consensus/state/ids.ts";
import { sliceEntries } from "../../consensus/state/log.ts";
import { validBoot } from "../../consensus/state/membership.ts";
import { asLeader, type Replica } from "../../consensus/state/replica.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { listServiceKeys } from "../../framework/command.ts";
import type { Journal, Log, Peers } from "../ports.ts";
import { createDiskSpaceMonitor, type DiskSpaceMonitor } from "./diskSpaceMonitor.ts";
import { createFileClient } from "./fileRequests.ts";
import type { Replicated } from "./replicated.ts";
import { createSnapshotFetcher, type SnapshotFetcher } from "./snapshotFetcher.ts";
import { createStagedCopies, type StagedCopies } from "./stagedCopies.ts";
import type { OwnState, SealKeys, StoreFiles } from "./storeFiles.ts";

export type MemberFilesOptions = {
  readonly journal: Pick<Journal, "openStoreFiles">;
  readonly sealKeys: SealKeys;
  readonly services: readonly AnyService[];
  readonly log: Log;
  readonly replica: () => Replica;
  readonly peers: () => Peers | null;
  readonly report: (fetched: FilesFetched) => void;
  /** Called on an internal error, after which the node must stop. */
  readonly onInternalError: (error: unknown) => void;
};

export type MemberFiles = {
  readonly files: StoreFiles;
  readonly fetcher: SnapshotFetcher;
  readonly stagedCopies: StagedCopies;
  /** Monitors the free disk space of the members. */
  readonly diskSpace: DiskSpaceMonitor;
};

export function openMemberFiles(
  options: MemberFilesOptions,
  replicated: () => Replicated,
): MemberFiles {
  const { replica, peers, log } = options;
  const client = createFileClient(peers, () => listReachable(replica()));
  const files = options.journal.openStoreFiles({
    sealKeys: options.sealKeys,
    inMemoryKeys: listServiceKeys(options.services),
    fetchValues: client.fetchValues,
    readOwnState: () => readOwnState(replica, replicated()),
    listOffered: () => listOffered(replica()),
  });
  return {
    files,
    fetcher: createSnapshotFetcher({ ...options, files, client }),
    stagedCopies: createStagedCopies({
      files,
      client,
      replicated,
      listOtherMembers: () => listOtherMembers(replica()),
      nowMs: () => performance.now(),
      log,
    }),
    diskSpace: createDiskSpaceMonitor({
      listOtherMembers: () => listOtherMembers(replica()),
      measureOwnRoom: files.measureRoom,
      measureRoom: client.measureRoom,
      nowMs: () => performance.now(),
      log,
    }),
  };
}

function listOffered(replica: Replica): readonly Uint8Array[] {
  const followers = [...(asLeader(replica)?.progress.values() ?? [])];
  return followers.flatMap(({ transfer }) => (transfer === null ? [] : [transfer.snapshot.state]));
}

const pollMs = 20;

/** Every value that this member has is in its store or its log, except while it reads an installed snapshot. */
async function readOwnState(replica: () => Replica, replicated: Replicated): Promise<OwnState> {
  while (replicated.appliedIndex() < replica().log.before.index) await pause(pollMs);
  const { log } = replica();
  const entries = sliceEntries(log, log.before.index, log.last.index);
  for (const { bytes } of entries) preventFreeing(bytes);
  return {
    data: replicated.read((store) => store.data),
    listCommands: () =>
      entries.flatMap(({ body }) => (body.kind === "command" ? [body.payload] : [])),
  };
}

/**
 * Lists the connected boots. Boots that respond to pings come first. Any boot may supply a value, because
 * the value's hash is known.
 */
function listReachable({ peers }: Replica): Boot[] {
  return [...peers.values()]
    .filter(({ connected }) => connected)
    .sort((a, b) => Number(b.isResponsive) - Number(a.isResponsive))
    .map(({ boot }) => boot);
}

/** A member whose disk is full falls silent, and is suspended. It then has no valid boot, but still reports its room. */
export function listOtherMembers(replica: Replica): Boot[] {
  const { view, membership, setup } = replica;
  if (view === null) return [];
  return view.roster.members
    .filter(({ id }) => id !== setup.self.member)
    .map(({ id, bootKey }) => {
      const valid = { member: id, bootKey: validBoot(membership, view.roster, id) ?? bootKey };
      if (!isPlaceholder(valid.bootKey)) return valid;
      return listReachable(replica).find(({ member }) => member === id) ?? valid;
    });
}
