/**
 * What the runtime gives to the node's own routes, with every list and optional part filled in. The compiler checks
 * these samples against the runtime's types, so a field cannot leave a type without leaving its sample too.
 */
import { hash as toHash } from "../../../../node/src/consensus/state/ids.ts";
import type {
  MemberStatus,
  NodeStatus,
  PeerStatus,
} from "../../../../node/src/runtime/api/status.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import type { Collateral } from "../../../../node/src/tee/collateral/collateral.ts";
import { keyProof, live, proof, receipt, status } from "../fixture.ts";

const { wallet, bootKey } = proof;
const hash = toHash("ab".repeat(32));
const identity = { name: "node1", slot: 0, wallet, endpoint: "http://node1" };
const member: MemberStatus = {
  ...identity,
  tokenId: "1",
  instanceId: "ab",
  bootKey,
  role: "follower",
  lastHeardMs: 1,
  lagEntries: 0,
  attestation: "verified",
  attested: {
    composeHash: hash,
    osImageHash: hash,
    deviceId: hash,
    tcbStatus: "UpToDate",
    agoMs: 1,
  },
};
const traffic = { append: { messages: 1, bytes: 100 } };
const peer: PeerStatus = {
  ...identity,
  connected: true,
  roundTripMs: 1,
  lastHeardMs: 1,
  sent: traffic,
  received: traffic,
  refusals: { reason: 1 },
};
const collateral = {
  tcbInfo: "",
  tcbInfoSignature: "",
  tcbInfoIssuerChain: "",
  qeIdentity: "",
  qeIdentitySignature: "",
  qeIdentityIssuerChain: "",
  pckCrl: "",
  pckCrlIssuerChain: "",
  rootCaCrl: "",
} satisfies Collateral;
const signatures = [{ slot: 0, wallet: "0x11", signature: "0x55" }] as const;
const calls = { underWay: 0, allowed: 256 };
const latency = { count: 1, medianMs: 1, p99Ms: 1 };
const fullStatus: NodeStatus = {
  ...status,
  node: { ...status.node, appEpoch: 0 },
  anchor: { index: 1 },
  chain: status.chain && { ...status.chain, graceMs: 3_600_000 },
  overridden: ["SUSPECT_AFTER_MS"],
  backup: { ...status.backup, incomplete: null, pruneFailure: null },
};
/** The node passes this file on as it is. */
const appCompose = {
  manifest_version: 2,
  name: "",
  runner: "docker-compose",
  docker_compose_file: "",
  kms_enabled: true,
  gateway_enabled: true,
  public_logs: false,
  public_sysinfo: false,
  public_tcbinfo: true,
};

export const nodeSamples: Partial<NodeApi> = {
  status: () => fullStatus,
  members: () => [member],
  peers: () => [peer],
  leaderHeardAgoMs: () => 1,
  clock: () => ({
    ok: true,
    time: "",
    confirmed: true,
    aheadMs: { cluster: 0, chain: 0, members: 0 },
  }),
  transactions: () => [{ call: "register", outcome: "mined", hash, endedMs: 1 }],
  live: () => ({
    ...live,
    status: fullStatus,
    contract: live.contract && { ...live.contract, grants: [{ user: wallet, role: "root" }] },
    failingEffects: [],
    members: [member],
    peers: [peer],
    mandates: [
      {
        mandate: 1,
        leader: 0,
        leaderName: "node1",
        reason: "genesis",
        block: 1,
        timeMs: 1,
        transaction: hash,
        voters: [],
        voterNames: [],
      },
    ],
    unanchored: { entries: 1, ageMs: 1 },
    calls: { writes: calls, reads: calls },
    electionEvents: [{ timeMs: 1, event: "voted", message: "" }],
    timings: live.timings && {
      ...live.timings,
      disk: latency,
      writes: latency,
      roundTrips: { [wallet]: latency },
    },
    storage: live.storage && { ...live.storage, fileSystem: { freeBytes: 1, capacityBytes: 2 } },
  }),
  log: () => ({
    entries: [
      {
        index: 1,
        term: status.term ?? 0,
        time: 1,
        kind: "command",
        content: {},
        application: "counter",
        result: 1,
        hash,
      },
    ],
    firstIndex: 1,
    lastIndex: 1,
  }),
  receipt: async () => ({ ...receipt, signatures }),
  proof: async () => ({
    proof: { ...keyProof.proof, siblings: [hash], neighbour: { keyHash: hash, recordHash: hash } },
    certified: { ...keyProof.certified, signatures },
  }),
  filesHealth: () => ({
    ok: true,
    damagedValues: 0,
    missingValues: 0,
    uncheckedBytes: 0,
    checkedAgoMs: 1,
    repairedValues: 0,
  }),
  channelsHealth: () => ({ ok: true, missing: [] }),
  failingEffects: () => [],
  effects: async () => ({
    effects: [],
    wallets: [{ service: "jobs", address: wallet, balance: "0", pending: [] }],
  }),
  appCompose: () => JSON.stringify(appCompose),
  dependencyStatuses: async () => [
    { part: "chain", ok: true, since: "", checked: "", affects: "" },
  ],
  attestation: async () => ({
    ...proof,
    vmConfig: "{}",
    collateral,
    checkpoints: [
      {
        checkpoint: { beginning: hash, index: 1, logRoot: hash, stateHash: hash },
        signature: "0x55",
      },
    ],
  }),
};
