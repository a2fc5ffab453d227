/**
 * The store and services of a single node, with stub responses for everything else. It records the calls it receives.
 */

import { bootKey, memberId } from "../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../node/src/errors.ts";
import type { AppOptions } from "../../../node/src/http/routes/endpoint.ts";
import type { Attestation } from "../../../node/src/runtime/api/evidence.ts";
import type { LiveReport } from "../../../node/src/runtime/api/liveReport.ts";
import type { NodeStatus } from "../../../node/src/runtime/api/status.ts";
import { CallError, withCallFaults } from "../../../node/src/runtime/calls/calls.ts";
import type { NodeApi } from "../../../node/src/runtime/nodeApi.ts";
import type { CallFault, Log } from "../../../node/src/runtime/ports.ts";
import type { SignedStateProof } from "../../../node/src/runtime/proofs/proof.ts";
import type { ProofFault } from "../../../node/src/runtime/proofs/proofs.ts";
import type { Receipt } from "../../../node/src/runtime/proofs/receipt.ts";
import type { ReceiptFault } from "../../../node/src/runtime/proofs/receipts.ts";
import { aliases, services } from "../../../node/src/services/registry.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { certifyClient } from "../../../node/src/transport/certificate.ts";
import { loneStore, loneUrl } from "../../support/loneStore.ts";

export const leaderUrl = loneUrl;
const wallet = memberId(`0x${"11".repeat(20)}`);
const key = bootKey("22".repeat(32));

export const status: NodeStatus = {
  node: {
    name: "node1",
    tokenId: "1",
    slot: 0,
    wallet,
    instanceId: "ab",
    bootKey: key,
    endpoint: leaderUrl,
    version: "0.1.0",
  },
  role: "leader",
  term: 3,
  mandate: 2,
  leader: { name: "node1", slot: 0, wallet, endpoint: leaderUrl, mandate: 2, recorded: true },
  members: 3,
  quorum: 2,
  lastIndex: 1_234,
  commitIndex: 1_230,
  appliedIndex: 1_230,
  lagEntries: 0,
  checkpoint: { index: 1_100, beginning: "be".repeat(32) },
  anchor: null,
  chain: {
    id: 31_337,
    contract: `0x${"33".repeat(20)}`,
    block: 9,
    ageMs: 40,
    disagreeing: [],
  },
  attestationRoot: "intel",
  backup: { last: null, incomplete: null, schedule: null, failure: null, pruneFailure: null },
  uptimeMs: 5_000,
};

export const proof: Attestation = {
  grace: { chainMs: 3_600_000, collateralMs: 259_200_000 },
  wallet,
  bootKey: key,
  tlsKey: "75".repeat(32),
  blockNumber: "7",
  blockHash: `0x${"44".repeat(32)}`,
  quote: "0400",
  eventLog: "[]",
  signature: "0x55",
  keyProof: {
    derivedPublicKey: `0x${"77".repeat(64)}`,
    appPublicKey: `0x${"88".repeat(64)}`,
    appSignature: `0x${"99".repeat(65)}`,
    kmsSignature: `0x${"aa".repeat(65)}`,
  },
  reportData: "66",
  preimage: {
    domain: "dstack-cluster/boot/v2",
    chainId: 31_337,
    contract: `0x${"33".repeat(20)}`,
    wallet,
    bootKey: key,
    tlsKey: "75".repeat(32),
    blockNumber: "7",
    blockHash: `0x${"44".repeat(32)}`,
  },
  collateral: { tcbInfo: "{}" },
  checkpoints: [],
};

export const live: LiveReport = {
  timeMs: 1_000,
  status,
  health: { ok: true },
  members: [],
  peers: [],
  contract: { leader: 0, departing: [], revoked: [], confirmed: true, grants: [] },
  mandates: [],
  electionEvents: [],
  writesPerSecond: 12,
  unanchored: { entries: 1_230, ageMs: null },
  loopDelayMs: 1,
  serviceFailures: [],
  calls: null,
  timings: {
    isStarting: false,
    disk: null,
    writes: null,
    roundTrips: {},
    stalls: { count: 0, totalMs: 0, longestMs: 0 },
    votedOut: [],
  },
  storage: {
    memory: { usedBytes: 1, quotaBytes: 100 },
    disk: { usedBytes: 0, quotaBytes: 100 },
    fileSystem: null,
  },
};

export const receipt: Receipt = {
  format: 1,
  chainId: 31_337,
  contract: `0x${"33".repeat(20)}`,
  index: 7,
  term: 3,
  entry: "0x02",
  prevHash: `0x${"77".repeat(32)}`,
  path: [`0x${"88".repeat(32)}`],
  checkpoint: {
    beginning: `0x${"be".repeat(32)}`,
    index: 1_100,
    logRoot: `0x${"99".repeat(32)}`,
    stateHash: `0x${"aa".repeat(32)}`,
  },
  signatures: [],
};

export const keyProof: SignedStateProof = {
  proof: {
    key: toBytes("a"),
    held: null,
    neighbour: null,
    siblings: [],
    revision: 9,
    compacted: 0,
  },
  certified: {
    chainId: receipt.chainId,
    contract: receipt.contract,
    checkpoint: receipt.checkpoint,
    signatures: [],
  },
};

export type RecordedCall = readonly [call: keyof NodeApi, ...values: unknown[]];
export type Fixture = AppOptions & {
  readonly asked: RecordedCall[];
  readonly counted: string[];
  readonly logged: string[];
};

/** `overrides` replace the stub responses. */
export function fixture(overrides: Partial<NodeApi> = {}): Fixture {
  const asked: RecordedCall[] = [];
  const counted: string[] = [];
  const logged: string[] = [];
  const service: NodeApi = {
    store: loneStore(),
    etcdVersion: "3.7.1",
    getServiceContext() {
      const reason = "no service here serves anything itself";
      throw new CallError({ code: "node.unavailable", reason }, reason);
    },
    async command(request, forward) {
      asked.push(["command", request, forward]);
      return service.store.executeRequest(request, new AbortController().signal);
    },
    async query(consistency, query) {
      asked.push(["query", consistency]);
      const seen = { term: 3, index: 9, consistency, ageMs: 0 };
      const runQuery = withCallFaults(query);
      return service.store.read(consistency, (...store) => runQuery(...store, seen));
    },
    isLeaderLost: () => false,
    leaderHeardAgoMs: () => null,
    stateAgeMs: () => 0,
    status: () => status,
    position: () => ({
      contract: status.chain.contract,
      wallet: status.node.wallet,
      term: status.term,
    }),
    members: () => [],
    peers: () => [],
    transactions: () => [],
    live: () => live,
    peerReport: async () => null,
    log(from, limit) {
      asked.push(["log", from, limit]);
      return { entries: [], firstIndex: 1, lastIndex: 1_230 };
    },
    async receipt(index) {
      asked.push(["receipt", index]);
      return receipt;
    },
    async proof(key) {
      asked.push(["proof", key]);
      return keyProof;
    },
    health: () => ({ ok: true }),
    timeMs: () => Date.now(),
    clock: () => null,
    channelsHealth: () => null,
    filesHealth: () => null,
    dependencyStatuses: async () => [],
    admitAnchoredCall: () => Promise.reject(new Error("this fixture has no chain")),
    async handOver(to) {
      asked.push(["handOver", to]);
    },
    async attestation(nonce) {
      asked.push(["attestation", nonce]);
      return proof;
    },
    effects: async () => ({ effects: [], wallets: [] }),
    failingEffects: () => null,
    serviceFailures: () => [],
    appCompose: () => '{ "name":"Zürich" }\n',
    admit: () => Promise.reject(new Error("there is nobody to judge quotes here")),
    appSecret: () => Promise.resolve("5e".repeat(32)),
    metrics: async () => "dstack_cluster_term 3\n",
    ...overrides,
  };
  const count: AppOptions["count"] = (name, labels, by = 1) => {
    // A series may begin with 0.
    if (by > 0) counted.push([name, ...Object.values(labels ?? {})].join(" "));
  };
  const log = createLineLog(logged);
  const options = {
    service,
    services,
    aliases,
    callContract: async () => null,
    certifyClient,
    log,
    count,
    observe: () => {},
  };
  return { ...options, asked, counted, logged };
}

export function failing(
  fault: CallFault | ReceiptFault | ProofFault,
  message = "as the service said",
): Partial<NodeApi> {
  const fail = () => Promise.reject(new ClusterError(fault, message));
  return { command: fail, query: fail, attestation: fail, receipt: fail, proof: fail };
}

function createLineLog(lines: string[]): Log {
  const line = (fields: object, sentence: string) => {
    lines.push(`${sentence}: ${"err" in fields ? String(fields.err) : ""}`);
  };
  const log: Log = { debug: line, info: line, warn: line, error: line, child: () => log };
  return log;
}
