/** A chain in memory, on the simulation's model of the contract. It checks no signatures, and each transaction is a block. */

import { hash } from "node:crypto";
import type { ChainOptions, ClusterChain } from "../../../../node/src/chain/chain.ts";
import { stateAgeMsMax } from "../../../../node/src/chain/contract/recentReads.ts";
import { reverted, unreachable } from "../../../../node/src/chain/errors.ts";
import { type MemberId, memberId } from "../../../../node/src/consensus/state/ids.ts";
import type { Member } from "../../../../node/src/consensus/state/roster.ts";
import type { Admission, VersionStatus } from "../../../../node/src/runtime/attestation.ts";
import { retry } from "../../../../node/src/runtime/lib/retry.ts";
import type {
  Block,
  ChainView,
  MemberRecord,
  Registration,
} from "../../../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";
import {
  type Call,
  emptyLedger,
  type Ledger,
  startTerm,
  toContractView,
} from "../../../simulation/contract/ledger.ts";
import { coldStart, handOver } from "../../../simulation/contract/mandates.ts";
import { register } from "../../../simulation/contract/roster.ts";

type Listing = Registration & { readonly tokenId: bigint };

const notModelled = () => Promise.reject(unreachable("the fake chain lacks this call"));

const unusedParts = {
  reregister: notModelled,
  updateEndpoint: notModelled,
  updatePeerEndpoint: notModelled,
  admit: notModelled,
  remove: notModelled,
  reportEquivocation: notModelled,
  call: notModelled,
  callContract: notModelled,
  openSharedWallet: notModelled,
  readMandates: notModelled,
  findTokenNames: notModelled,
  readColdStartPermit: async () => [],
  readExcusedFormerMembers: async () => [],
  publishGrant: async () => undefined,
  hasPermits: () => false,
  canExcuseFormerMembers: () => false,
  canPayForColdStart: () => true,
  canPayForApps: () => true,
  anchorsOneLog: async () => true,
  readSettledAnchorIndex: async () => Number.POSITIVE_INFINITY,
  refreshBalance: () => undefined,
  disagreeingEndpoints: () => [],
  funds: {
    balance: () => null,
    affordableLeaderChanges: () => null,
    problem: () => null,
    recentTransactions: () => [],
  },
} satisfies Partial<ClusterChain>;

const allowingAll = {
  laterKmsRoots: [],
  kmsGeneration: 0,
  composeHashAllowed: true,
  deviceAllowed: true,
  osImageAllowed: true,
  osImagesRestricted: false,
  tcbUpToDateRequired: false,
};

export function createFakeChain(genesisSize: number, app: { appId: string; kmsRoot: string }) {
  let ledger = emptyLedger(genesisSize, sha256Chain);
  let admission: Admission = {
    appId: app.appId,
    kmsRoot: memberId(app.kmsRoot.toLowerCase()),
    ...allowingAll,
  };
  let lastRead = admission;
  let policyVersion = 0;
  const listings = new Map<MemberId, Listing>();
  const { blocks, mine } = createBlocks();
  const chain = {
    /** No endpoint responds. */
    isDown: false,
    /** The wallets of the members that alone cannot read the chain. */
    blind: new Set<string>(),
    workloads: [] as ChainView["workloads"],
    /** What every app's contract says about every version. */
    versionStatus: "allowed" as VersionStatus,
    /** The name of each transaction that a node has tried to send. */
    sent: [] as string[],
    /** The options with which nodes have opened the chain. */
    opened: [] as ChainOptions[],
    ledger: () => ledger,
    listings,
    mine,
    /** Changes the contract's allow-lists. With `isLogged` false, no regular read shows the change. */
    changeAdmission(change: Partial<Admission>, { isLogged = true } = {}): void {
      admission = { ...admission, ...change };
      mine();
      if (!isLogged) return;
      lastRead = admission;
      policyVersion += 1;
    },
    open,
  };

  async function call<Result>(read: () => Result): Promise<Result> {
    if (chain.isDown) throw unreachable("it is down");
    return read();
  }

  function send(name: string, transaction: Call): Promise<void> {
    chain.sent.push(name);
    return call(() => {
      const after = transaction(ledger, Date.now());
      if (after === null) throw reverted(name, "StaleMandate()");
      ledger = after;
      mine();
    });
  }

  const readView = () => ({
    ...toView(ledger, listings, blocks.at(-1) as Block),
    workloads: chain.workloads,
  });
  const findMember = (slot: number) => (ledger.roster.members[slot] as Member).id;

  async function open(options: ChainOptions): Promise<ClusterChain> {
    chain.opened.push(options);
    const { onWaiting, identifyWithoutChain, signal } = options;
    await retry(
      async () => {
        if (chain.isDown && (await identifyWithoutChain?.()) == null)
          throw unreachable("it is down");
      },
      { signal, onFailure: (error) => onWaiting?.((error as Error).message) },
    );
    const sender = options.wallet.address;
    const read: typeof call = (get) =>
      chain.blind.has(sender) ? Promise.reject(unreachable("it is blocked")) : call(get);
    return {
      chainId: 1,
      contract: options.contract,
      contractVersion: 2,
      read: () => read(readView),
      head: () => read(() => readView().block),
      blockAt: (number) => read(() => blocks[Number(number)] ?? null),
      readAdmission: (_, ageMsMax = 0) =>
        read(() => {
          if (ageMsMax < stateAgeMsMax) lastRead = admission;
          return lastRead;
        }),
      readVersionStatus: () => read(() => chain.versionStatus),
      progress: () => ({ height: readView().block.number, lagMs: 0 }),
      chainNowMs: () => readView().block.timestampMs,
      policyVersion: () => policyVersion,
      readRegistrationStatus: () =>
        call(() => {
          const own = readView().members.find(({ id }) => id === sender);
          if (own === undefined) return { kind: "token", tokenId: BigInt(listings.size + 1) };
          return { ...own, kind: "registered", waiting: ledger.mandate === 0 };
        }),
      async register(tokenId, registration) {
        listings.set(sender, { ...registration, tokenId });
        await send("register", register({ ...registration, id: sender }, sha256Chain));
      },
      handOver: ({ mandate, successorSlot }) =>
        read(() => null).then(() =>
          send("handOver", handOver({ sender, mandate, successor: findMember(successorSlot) })),
        ),
      submitNoConfidence: ({ mandate, successorSlot }) =>
        send("submitNoConfidence", (before) =>
          mandate === before.mandate ? startTerm(before, findMember(successorSlot)) : null,
        ),
      coldStart: (start) => send("coldStart", coldStart({ ...start, sender }, sha256Chain)),
      ...recordCalls((name) => send(name, (before) => before)),
      ...unusedParts,
    };
  }

  return chain;
}

/** The transactions that change nothing in the model. */
function recordCalls(record: (name: string) => Promise<void>) {
  return {
    announceBoot: () => record("announceBoot"),
    castVote: () => record("castVote"),
    submitRemoval: () => record("submitRemoval"),
    anchor: () => record("anchor"),
  };
}

function createBlocks() {
  const blocks: Block[] = [];
  function mine(timeMs = Date.now()): Block {
    const timestampMs = Math.max(timeMs, blocks.at(-1)?.timestampMs ?? 0);
    const number = BigInt(blocks.length);
    const block = { number, hash: `0x${hash("sha256", `${number}`)}`, timestampMs };
    blocks.push(block);
    return block;
  }
  mine();
  return { blocks, mine };
}

function toView(
  ledger: Ledger,
  listings: ReadonlyMap<MemberId, Listing>,
  block: Block,
): Omit<ChainView, "workloads"> {
  function toRecord(member: Member): MemberRecord {
    const { tokenId, instanceId, endpoint, peerEndpoint } = listings.get(member.id) as Listing;
    return {
      ...member,
      tokenId,
      instanceId,
      endpoint,
      peerEndpoint,
      revoked: false,
      departing: false,
    };
  }
  return {
    view: toContractView(ledger, true),
    members: ledger.roster.members.map(toRecord),
    pending: ledger.pending.map(toRecord),
    owner: `0x${"0e".repeat(20)}`,
    block,
  };
}
