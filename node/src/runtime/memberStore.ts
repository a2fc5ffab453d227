/** A member's replicated state, with the parts that commands need while they are executed. */

import type { Setup } from "../consensus/state/replica.ts";
import { createHandlers, listKeysWithOption } from "../framework/command.ts";
import { protectServices } from "../framework/protection.ts";
import type { Cluster } from "../framework/service.ts";
import { timeUnconfirmedMs } from "./calls/currentLeader.ts";
import { createForwardedWrites, type ForwardedWrites } from "./calls/forwardedWrites.ts";
import { createQueuedCalls, type QueuedCalls } from "./calls/queuedCalls.ts";
import { createContractRoleLookup } from "./contract/contractRoles.ts";
import type { ContractStatus } from "./contract/contractStatus.ts";
import { createServiceHost } from "./hosting/serviceHost.ts";
import { createServingClock, type ServingClock } from "./lib/servingClock.ts";
import { isTermApplied, type MemberCore, proposeAndForget } from "./memberCore.ts";
import type { Member, MemberOptions } from "./memberTypes.ts";
import { createLeaseClock, type LeaseClock } from "./state/leaseClock.ts";
import { type MemberFiles, openMemberFiles } from "./state/memberFiles.ts";
import { type MemberFormats, trackMemberFormats } from "./state/memberFormats.ts";
import { createReplicated, type Replicated } from "./state/replicated.ts";

export type MemberStoreOptions = MemberOptions &
  Pick<Member, "chainView" | "grants" | "recovery" | "peers"> & {
    readonly onInternalError: (error: unknown) => void;
    /**
     * The runner needs the state, but the state's files, leases and formats also need the runner. They call this only
     * when the running member calls them, and never while the snapshot is read.
     */
    readonly getCore: () => MemberCore;
  };

export type MemberStore = MemberFiles & {
  readonly replicated: Replicated;
  readonly forwardedWrites: ForwardedWrites;
  readonly queuedCalls: QueuedCalls;
  readonly leaseTimes: MemberLeaseClock;
  readonly formats: MemberFormats | null;
};

type MemberLeaseClock = LeaseClock & Pick<ServingClock, "servedMsInLast">;

const formatsResponseMsMax = 5_000;
const now = () => performance.now();

/** Resolves once the snapshot on the disk is read. */
export async function openMemberStore(options: MemberStoreOptions): Promise<MemberStore> {
  const { setup, services, chainView, chainNowMs, getCore } = options;
  const leaseTimes = createMemberLeaseClock(setup, getCore);
  const memberFiles = openMemberFiles(
    {
      ...options,
      replica: () => getCore().runner.replica(),
      report: (fetched) => getCore().runner.input(fetched),
    },
    () => getCore().replicated,
  );
  const forwardedWrites = createForwardedWrites({ ...options, nowMs: now });
  const queuedCalls = createQueuedCalls(options.callMsMax, now);
  const formats = createFormats(options);
  const host = createServiceHost({
    ...options,
    listOtherMembers: formats?.listOthers,
    cluster: createClusterReader(options, chainView),
  });
  const { servedMsInLast } = leaseTimes;
  const replicated = createReplicated({
    ...options,
    leaseTimes,
    files: memberFiles.files,
    areDisksFull: memberFiles.diskSpace.areFull,
    readSpareDiskBytes: memberFiles.diskSpace.spareBytes,
    contractRoles: createContractRoleLookup({
      ...options,
      contract: options.chain.contract,
      nowMs: now,
    }),
    onWritesApplied(writes, position, revision) {
      forwardedWrites.onWritesApplied(writes, position, revision);
      queuedCalls.onWritesApplied(writes, position, revision);
    },
    gatheredBytesMax: setup.retainedBytesMax,
    handlers: createHandlers(services, { ...host, servedMsInLast, chainNowMs }, options.aliases),
    automaticKeys: listKeysWithOption("automatic", services),
    ...protectServices(services),
    queuesCalls: true,
    readCursorSecret: () => options.sealKeys.current(),
  });
  const { snapshot } = options.journal.recovered;
  if (snapshot !== null) await replicated.restore(snapshot, options.onRestoring);
  return { ...memberFiles, replicated, forwardedWrites, queuedCalls, leaseTimes, formats };
}

/** No client can renew a lease during an outage, so that time does not count. Services' leases use the same clock. */
function createMemberLeaseClock(
  { heartbeatMs }: Setup,
  getCore: () => MemberCore,
): MemberLeaseClock {
  const { nowMs, cutoffMs, toRealMs, servedMsInLast } = createServingClock({
    readRealMs: now,
    readUnconfirmedMs: () => timeUnconfirmedMs(getCore().runner.replica(), now()),
    heartbeatMs,
  });
  const clock = createLeaseClock({
    replicated: () => getCore().replicated,
    isTermApplied: () => isTermApplied(getCore()),
    nowMs,
    cutoffMs,
    propose: (request) => proposeAndForget(getCore(), request),
  });
  return {
    ...clock,
    servedMsInLast,
    sweep(serving) {
      // A clock that is not read takes the gap for a pause.
      nowMs();
      clock.sweep(serving);
    },
    endMs(lease) {
      const endMs = clock.endMs(lease);
      return endMs === null ? null : toRealMs(endMs);
    },
  };
}

function createFormats({
  formats,
  names,
  peers,
  getCore,
}: MemberStoreOptions): MemberFormats | null {
  if (formats === undefined) return null;
  return trackMemberFormats({
    ...formats,
    names,
    replica: () => getCore().runner.replica(),
    read: (reader) => getCore().replicated.read(reader),
    async request(to, service, payload) {
      const opened = peers();
      if (opened === null) throw new Error("the peer channel is not open yet");
      return await opened.request(to, { kind: "service", service, payload }, formatsResponseMsMax);
    },
    propose: (request) => proposeAndForget(getCore(), request),
    nowMs: now,
  });
}

function createClusterReader(
  { chain, names: memberNames }: Pick<MemberOptions, "chain" | "names">,
  chainView: ContractStatus["chainView"],
): () => Cluster {
  const { chainId, contract } = chain;
  return () => {
    const members = chainView()?.view.members ?? [];
    // This runs for every command, and a loop is cheaper than `Object.fromEntries`.
    const slots: Record<string, number> = {};
    const names: Record<string, string> = {};
    for (const { id, slot } of members) {
      slots[id] = slot;
      names[id] = memberNames.forWallet(id);
    }
    const departing = members.filter((member) => member.departing).map(({ id }) => id);
    return { chainId, contract, members: members.map(({ id }) => id), departing, slots, names };
  };
}
