/**
 * A leader and a follower without consensus, behind the real routes for backups and restores. Every entry is committed
 * at once, unless a test loses it.
 */

import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect } from "vitest";
import { hash, mandate, term } from "../../node/src/consensus/state/ids.ts";
import type { AnyService } from "../../node/src/framework/anyService.ts";
import { createHandlers, listKeysWithOption } from "../../node/src/framework/command.ts";
import type { Host } from "../../node/src/framework/commandTypes.ts";
import { protectServices } from "../../node/src/framework/protection.ts";
import { createApp } from "../../node/src/http/app.ts";
import { paths } from "../../node/src/http/etcd/gatewayPaths.ts";
import type { StoreReader } from "../../node/src/runtime/api/storeAccess.ts";
import { createBackups } from "../../node/src/runtime/backup/backups.ts";
import { createPrivateSeal } from "../../node/src/runtime/backup/privateSeal.ts";
import { createRestores } from "../../node/src/runtime/backup/restores.ts";
import { CallError } from "../../node/src/runtime/calls/calls.ts";
import type { Member } from "../../node/src/runtime/memberTypes.ts";
import type { NodeApi } from "../../node/src/runtime/nodeApi.ts";
import { newNodeState } from "../../node/src/runtime/nodeState.ts";
import { createCertificates } from "../../node/src/runtime/proofs/certificates.ts";
import { createLeaseClock } from "../../node/src/runtime/state/leaseClock.ts";
import { createMarks } from "../../node/src/runtime/state/marks.ts";
import { measureStoreSize } from "../../node/src/runtime/state/replicated.ts";
import { holdState } from "../../node/src/runtime/state/stateHold.ts";
import { encodeRaiseVersion, newestVersion } from "../../node/src/stateMachine/clusterVersion.ts";
import {
  createLookup,
  type ExternalAuth,
  withExternalAuth,
} from "../../node/src/stateMachine/etcd/rights.ts";
import { listCallKeys, runQueuedService } from "../../node/src/stateMachine/private/queuedCalls.ts";
import type { Quota } from "../../node/src/stateMachine/quota.ts";
import type { RequestOrBytes } from "../../node/src/stateMachine/request.ts";
import {
  type CommandEntry,
  createStateMachine,
  type StateMachine,
} from "../../node/src/stateMachine/stateMachine.ts";
import { recordsAt } from "../../node/src/store/snapshot.ts";
import type { ValueWriter } from "../../node/src/store/storedValues.ts";
import { withSource } from "../../scripts/backup/openSource.ts";
import { type RestoreOptions, restoreSource } from "../../scripts/backup/restore.ts";
import { RefusedError } from "../../scripts/clusterAccess/request.ts";
import type { Etcd } from "../../scripts/store/etcd.ts";
import { a } from "../node/consensus/boots.ts";
import { client } from "../node/http/etcd/client.ts";
import { fixture } from "../node/http/fixture.ts";
import { temporaryFolder } from "./folders.ts";
import { loneHost } from "./loneStore.ts";
import {
  cluster,
  createCheckpoint,
  createEntries,
  createTestReplica,
  genesis,
  recoverCheckpointSigner,
  rosterForSlots,
  signCertificate,
} from "./signedCheckpoints.ts";
import { createStagedMembers } from "./stagedMembers.ts";
import { storeOptions } from "./storeCommands.ts";

export type BackupClusterOptions = ExternalAuth &
  Quota & {
    readonly services?: readonly AnyService[];
    /** Stores the leader's large values. */
    readonly values?: ValueWriter;
    /** The cluster version. */
    readonly version?: number;
    /** The members start with these entries, as after a restart. */
    readonly log?: readonly CommandEntry[];
    readonly listOtherMembers?: Host["listOtherMembers"];
    readonly allowsRestore?: boolean;
    readonly recipients?: readonly string[];
    /** The secrets derive from the first. The others are those from before rotations. */
    readonly appKeys?: readonly string[];
    readonly privateRecipients?: readonly string[];
    readonly privateSigners?: readonly string[];
    /** The contract's first beginning, as hex. */
    readonly genesis?: string;
    /** How far the cluster time advances with each entry. By default it stands still. */
    readonly msPerEntry?: number;
  };

export type BackupCluster = ReturnType<typeof createBackupCluster>;

export function createBackupCluster(options: BackupClusterOptions = {}) {
  const { services = [], recipients = [] } = options;
  const members = createMembers(options);
  const { read, commit } = members;
  const store: NodeApi["store"] = {
    executeRequest: async (request) => commit({ ...request, idempotencyKey: null }),
    read: async (_consistency, reader) => read(reader),
    subscribe: () => () => undefined,
    size: () => measureStoreSize(members.leader.store(), options),
    copy: () => Promise.reject(new Error("not used")),
  };
  const overrides: Partial<NodeApi> = {
    store,
    command: async (request) => commit(request),
    getServiceContext: () => ({}) as never,
    query: async (consistency, query) =>
      read((...args) => query(...args, { term: 1, index: 0, consistency, ageMs: 0 })),
  };
  const appOptions = fixture(overrides);
  const { ask } = client(overrides);
  const nodeState = createNodeState(members, options);
  const privateSeal = createTestSeal(options);
  const shared = { ...storeOptions, service: appOptions.service, nodeState, services, privateSeal };
  const backups = createBackups({ ...shared, recipients, canRecover: async () => false });
  const restores = createRestores({
    ...shared,
    clock: members.stagedMembers.clock,
    hasGenesis: async () => false,
    isAllowed: options.allowsRestore ?? false,
  });
  const app = createApp({ ...appOptions, services, backups, restores, privateSeal });

  /** Like the command line's client, without its retries. */
  function connect(token = ""): Pick<Etcd, "call"> {
    return {
      async call(path, { method = "POST", body, headers }) {
        const response = await app.request(path, {
          method,
          headers: { ...headers, ...(token && { authorization: token }) },
          body: body instanceof Uint8Array ? Buffer.from(body) : JSON.stringify(body),
        });
        const document = (await response.json()) as {
          readonly detail?: string;
          readonly code?: string;
        };
        if (!response.ok)
          throw new RefusedError(
            `${response.status} ${document.detail}`,
            response.status,
            document,
          );
        return document;
      },
    };
  }

  async function readBackup(): Promise<Buffer> {
    const backup = await backups.open({ acceptsLostValues: true });
    return await buffer(backup.chunks).finally(backup.close);
  }

  return {
    ...members,
    app,
    backups,
    privateSeal,
    nodeState,
    connect,
    readBackup,
    /** @param path of etcd's JSON API, such as "kv/put" */
    ask: (path: string, body: object, caller: string | null = null) =>
      ask(paths[path] ?? path, body, { caller }),
    /** @returns the path of a new file */
    backUp: async () => await toFile(await readBackup()),
    restore: (
      file: string,
      more: Partial<RestoreOptions> & { identity?: string; etcd?: Pick<Etcd, "call"> } = {},
    ) =>
      withSource({ file, identity: more.identity, defersStateHash: true }, (source) =>
        restoreSource(more.etcd ?? connect(), source, { bump: 1_000, startsOver: false, ...more }),
      ),
    /** All committed keys of a keyspace, without their salts. */
    list: (space: "data" | "system") =>
      read((state, moment) =>
        [...recordsAt(state[space], moment[space])].flatMap((record) => {
          if (record === null) return [];
          const { key, value, lease, createRevision, modRevision, version } = record;
          return { key, value, lease, createRevision, modRevision, version };
        }),
      ),
  };
}

function createTestSeal(options: BackupClusterOptions) {
  const [appKey = "app key", ...formerKeys] = options.appKeys ?? [];
  const derive = (key: string, path: string) =>
    createHash("sha256").update(`${key} ${path}`).digest("hex");
  return createPrivateSeal({
    secrets: {
      current: async (path) => ({ secret: derive(appKey, path), generation: formerKeys.length }),
      former: async (path) => formerKeys.map((key) => derive(key, path)),
    },
    recipients: options.privateRecipients ?? [],
    signers: options.privateSigners ?? [],
  });
}

export async function toFile(content: Uint8Array | string): Promise<string> {
  const file = join(temporaryFolder(), "file");
  await writeFile(file, content);
  return file;
}

function createMembers(options: BackupClusterOptions) {
  const { services = [] } = options;
  const log = [...(options.log ?? [])];
  const clock = { nowMs: 0, term: (log.at(-1)?.term ?? 0) + 1 };
  const dueRequests: Uint8Array[] = [];
  const read = <Value>(reader: StoreReader<Value>): Value => {
    const [store, moment] = [leader.store(), leader.committed()];
    return reader(store, moment, withExternalAuth(createLookup(store, moment.system), options));
  };
  const leaseTimes = createLeaseClock({
    replicated: () => ({ read }),
    isTermApplied: () => true,
    nowMs: () => clock.nowMs,
    propose: (request) => void dueRequests.push(request),
  });
  const stagedMembers = createStagedMembers();
  const leaderDisk = stagedMembers.open(0, () => leader);
  const followerDisk = stagedMembers.open(1, () => follower);
  const leader: StateMachine = createStateMachine({
    staged: leaderDisk.files.staged,
    ...storeOptions,
    ...options,
    leaseTimes,
    handlers: createHandlers(services, { ...loneHost, ...options }),
    automaticKeys: listKeysWithOption("automatic", services),
    ...protectServices(services),
    queuesCalls: true,
  });
  const follower: StateMachine = createStateMachine({
    ...storeOptions,
    staged: followerDisk.files.staged,
  });
  let losesNextEntry = false;

  /** Runs a queued call at once, as the leader does. */
  function commit(request: RequestOrBytes) {
    const outcome = commitEntry(request);
    if (outcome.queuedAs === undefined) return outcome;
    const ran = runQueued().at(-1) ?? expect.fail("expected an outcome");
    if (ran.kind === "applied") return ran;
    throw new CallError(ran.fault, "refused");
  }

  function runQueued() {
    const origin = { caller: null, idempotencyKey: null, service: runQueuedService };
    return services
      .flatMap(({ name }) => listCallKeys(leader.store().system, name))
      .map((command) => commitEntry({ ...origin, command }).ranCall?.outcome);
  }

  function commitEntry(request: RequestOrBytes) {
    const position = {
      index: log.length + 1,
      term: term(clock.term),
      timeMs: 1_000 + log.length * (options.msPerEntry ?? 0),
    };
    const proposed = leader.propose(request, position);
    if (proposed.payload === null) throw new CallError(proposed.fault, "refused");
    if (losesNextEntry) {
      [losesNextEntry, clock.term] = [false, clock.term + 1];
      throw new CallError({ code: "leader.lost" }, "the entry was lost");
    }
    const entry = { ...position, payload: proposed.payload.slice() };
    log.push(entry);
    follower.apply(entry);
    const outcome = leader.apply(entry) ?? expect.fail("expected an outcome");
    if (outcome.kind === "applied") return outcome;
    throw new CallError(outcome.fault, "refused");
  }

  for (const entry of log) for (const machine of [leader, follower]) machine.apply(entry);
  if (log.length === 0) commit(encodeRaiseVersion(options.version ?? newestVersion));
  return {
    leader,
    follower,
    stagedMembers,
    leaderDisk,
    followerDisk,
    log,
    read,
    commit,
    commitEntry,
    runQueued,
    /** The leader executes the next request, but another term begins before it is committed. */
    loseNextEntry() {
      losesNextEntry = true;
    },
    /** Lets leases expire. */
    async pass(seconds: number) {
      for (let passed = 0; passed < seconds; passed += 1) {
        leaseTimes.sweep({ ...a, term: term(clock.term), mandate: mandate(1), isSelf: true });
        await new Promise(setImmediate);
        dueRequests.splice(0).forEach(commit);
        clock.nowMs += 1_000;
      }
    },
  };
}

/** Two of three members sign the state whenever a backup asks for a certificate. */
function createNodeState(
  { leader, leaderDisk, read, log }: ReturnType<typeof createMembers>,
  { genesis: first = genesis, recovery = () => null }: BackupClusterOptions,
) {
  const marks = createMarks(leader);
  const [entries, roster] = [createEntries(1), rosterForSlots([0, 1, 2])];
  const replica = createTestReplica({ entries, roster, certificate: null });
  const { format } = createCertificates({
    replica: () => replica,
    recoverCheckpointSigner,
    cluster,
  });
  async function newest() {
    const index = log.length;
    const stateHash = await new Promise<string>((resolve) => {
      marks.add(index, (_index, ownHash) => resolve(ownHash));
    });
    const checkpoint = { ...createCheckpoint(entries, 1), index, stateHash: hash(stateHash) };
    return await signCertificate([0, 1], checkpoint);
  }
  const replicated = {
    read,
    appliedIndex: () => log.length,
    hold: () => holdState(leader, marks, undefined),
  };
  const timing = { msMax: 1, nowMs: () => 0, pause: async () => undefined };
  const member = {
    ...leaderDisk,
    replicated,
    recovery,
    runner: { replica: () => replica },
    signing: { replicated, certificates: { newest, format }, ...timing },
    chainView: () => ({ view: { view: { beginnings: [first] }, block: { number: 7n } } }),
  };
  const nodeState = newNodeState({
    attestationRoot: "other",
    bootKey: a.bootKey,
    endpoint: null,
    version: "1",
    startedMs: 0,
  });
  nodeState.member = member as unknown as Member;
  nodeState.chain = {
    chainId: cluster.chainId,
    contract: cluster.contract,
  } as typeof nodeState.chain;
  return nodeState;
}
