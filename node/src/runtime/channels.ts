/** Channels to other members: which ones this node needs, and the handling of their messages. */

import { findElection } from "../consensus/leadership/recording.ts";
import type { Message, NoConfidence, Removal } from "../consensus/message.ts";
import { confirmedReadIndex } from "../consensus/replication/reads.ts";
import type { ContractView } from "../consensus/state/contractView.ts";
import type { Boot, BootKey, MemberId } from "../consensus/state/ids.ts";
import { type Replica, relevantMembers } from "../consensus/state/replica.ts";
import { findMember } from "../consensus/state/roster.ts";
import { describe, getErrorMessage } from "../errors.ts";
import { decodeRequest } from "../stateMachine/request.ts";
import { trackAttesting } from "./attesting.ts";
import { CallError, type Calls } from "./calls/calls.ts";
import { type CommandBudget, createCommandBudget } from "./calls/commandBudget.ts";
import { handleKeepAlives, keepAliveService } from "./calls/keepAliveBatches.ts";
import { clockService, confirmTime, encodeTime } from "./clock/clockMonitor.ts";
import { toVoteStatement } from "./contract/statements.ts";
import { effectsService } from "./hosting/effectsReport.ts";
import type { Member, MemberLinks, MemberOptions } from "./memberTypes.ts";
import type {
  ChainView,
  PeerAddress,
  PeerEvents,
  PeerRequest,
  PeerResponse,
  RecoverVoter,
  VoteStatement,
} from "./ports.ts";
import type { Runner } from "./runner.ts";
import { filesService, handleFileRequest } from "./state/fileRequests.ts";

/**
 * The members to connect to: current members, nodes that wait to become members, and removed members until the log
 * shows that their removal is committed. Until then their promises and acks are needed.
 */
export function listPeerAddresses(
  { members, pending }: ChainView,
  replica: Replica,
  endpoints: ReadonlyMap<MemberId, string>,
): readonly PeerAddress[] {
  const listed = [...members, ...pending].map(({ id }) => id);
  const needed = new Set([...listed, ...relevantMembers(replica)]);
  needed.delete(replica.setup.self.member);
  return [...needed].flatMap((member) => {
    const peerEndpoint = endpoints.get(member);
    return peerEndpoint === undefined ? [] : [{ member, peerEndpoint }];
  });
}

export function bootsInUse({ setup, peers, membership, view }: Replica): ReadonlySet<BootKey> {
  const channels = [...peers.values()].filter(({ connected }) => connected);
  const listed = [...(view?.roster.members ?? []), ...(view?.pending ?? [])];
  return new Set([
    setup.self.bootKey,
    ...channels.map(({ boot }) => boot.bootKey),
    ...listed.map(({ bootKey }) => bootKey),
    ...membership.valid.values(),
    ...membership.outgoing.values(),
  ]);
}

export function createPeerEvents(
  runner: Runner,
  calls: Calls,
  options: MemberOptions &
    Omit<MemberLinks, "peers"> &
    Pick<Member, "clock" | "peers" | "files" | "replicated" | "execute" | "duties">,
): PeerEvents {
  const { log, pollViewFaster, refreshView, recoverVoter, count, execute } = options;
  const budget = createCommandBudget();
  const isSignedBy = createVoteVerifier(recoverVoter);
  const deliver = (from: Boot, message: Message) =>
    runner.input({ kind: "received", from, message });

  /**
   * Delivers a vote about a leader or a member only if it has the sender's own signature, and belongs to the mandate
   * that this node sees, or to an election that it has accepted. Votes for later mandates will be sent again, and for
   * other earlier mandates the leader is no longer known.
   */
  async function checkVote(from: Boot, vote: NoConfidence | Removal): Promise<void> {
    const view = findViewForVote(runner.replica(), vote);
    const subject = vote.kind === "removal" ? vote.member : vote.successor;
    if (view !== null && view.mandate > vote.mandate) return;
    const isKnown =
      view?.mandate === vote.mandate && findMember(view.roster, subject) !== undefined;
    if (!isKnown) {
      refreshView();
      return;
    }
    if (await isSignedBy(from.member, toVoteStatement(vote, view), vote.signature))
      deliver(from, vote);
    else count("peer_rejected_total", { reason: "vote-signature" });
  }

  return {
    // A member that connects may have a new address, and one that
    // disconnects may have been removed.
    connected(to) {
      pollViewFaster();
      runner.input({ kind: "connected", boot: to });
      void confirmTime({ ...options, runner });
    },
    disconnected(to) {
      pollViewFaster();
      runner.input({ kind: "disconnected", boot: to });
    },
    responsivenessChanged: (boot, isResponsive) =>
      runner.input({ kind: "responsiveness-changed", boot, isResponsive }),
    attesting: trackAttesting(runner.input),
    unlisted: pollViewFaster,
    message(from, message) {
      // The core asks for this read too, but does not give the cause.
      if (message.kind === "report" && message.mandate > (runner.replica().view?.mandate ?? 0))
        refreshView("change");
      if (message.kind !== "no-confidence" && message.kind !== "removal") deliver(from, message);
      else
        checkVote(from, message).catch((error) =>
          log.warn({ error: describe(error) }, "a vote could not be verified"),
        );
    },
    async request(from, request) {
      if (request.kind === "read-index") {
        const readIndex = confirmedReadIndex(runner.replica(), from, request.confirmedTerm);
        if (readIndex !== null)
          return { kind: "read-index", index: readIndex.index, term: readIndex.term };
      }
      if (request.kind !== "service") {
        const { leftAt } = runner.replica();
        const response = await handleForwardedCall({ runner, calls, execute }, budget, request);
        // What a log with another beginning has committed or dropped says nothing about the sender's log (protocol.md, 17.6).
        const isOtherLog = request.kind === "command" && runner.replica().leftAt !== leftAt;
        return isOtherLog ? { kind: "failed", fault: { code: "leader.lost" } } : response;
      }
      if (request.service === keepAliveService) return handleKeepAlives(request.payload, execute);
      if (request.service === clockService)
        return { kind: "service", answer: encodeTime(options.clock) };
      if (request.service === effectsService) return toServiceResponse(encodeEffects(options));
      if (request.service === filesService) {
        const data = options.replicated.read((store) => store.data);
        return toServiceResponse(
          handleFileRequest(request.payload, { files: options.files, data }),
        );
      }
      return toServiceResponse(options.handleMemberRequest(request.service, request.payload, from));
    },
  };
}

/**
 * Remembers the check of each member's last vote. Every member repeats its vote to all others, and a check takes
 * milliseconds, so in a large cluster the repeats would delay the successor until it is voted out too.
 */
function createVoteVerifier(
  recoverVoter: RecoverVoter,
): (member: MemberId, statement: VoteStatement, signature: string) => Promise<boolean> {
  const lastChecks = new Map<MemberId, { vote: string; signer: Promise<MemberId | null> }>();
  return async (member, statement, signature) => {
    const vote = JSON.stringify([statement, signature]);
    const last = lastChecks.get(member);
    const signer = last?.vote === vote ? last.signer : recoverVoter(statement, signature);
    lastChecks.set(member, { vote, signer });
    return (await signer) === member;
  };
}

/** A vote that renews the certificate of an accepted election is about that election's mandate and leader. */
function findViewForVote(replica: Replica, vote: NoConfidence | Removal): ContractView | null {
  const { view } = replica;
  const election = vote.kind === "no-confidence" ? findElection(replica, vote) : undefined;
  if (view === null || election === undefined) return view;
  return { ...view, mandate: election.mandate, leader: election.leader };
}

async function encodeEffects({ duties }: Pick<Member, "duties">): Promise<Uint8Array> {
  return Buffer.from(JSON.stringify(await duties.report()));
}

async function toServiceResponse(result: Promise<Uint8Array>): Promise<PeerResponse> {
  try {
    return { kind: "service", answer: await result };
  } catch (error) {
    const reason = getErrorMessage(error).slice(0, reasonMax);
    return { kind: "failed", fault: { code: "command.failed", reason } };
  }
}
const reasonMax = 1_000;

/**
 * Only commands up to this size are decoded on arrival. A longer command cannot be a keep-alive or a time-to-live
 * request, so it is queued undecoded, outside the heap.
 */
const decodedBytesMax = 1_024;

/** Handles a client's call that another member has forwarded. This node must be the leader. */
async function handleForwardedCall(
  { runner, calls, execute }: Pick<Member, "runner" | "calls" | "execute">,
  budget: CommandBudget,
  request: Exclude<PeerRequest, { kind: "service" }>,
): Promise<PeerResponse> {
  try {
    if (request.kind === "read-index") {
      const readIndex = await calls.read((ticket) => runner.read(ticket));
      return { kind: "read-index", ...readIndex };
    }
    const { payload } = request;
    budget.reserve(payload.length);
    try {
      const decoded = payload.length > decodedBytesMax ? null : decodeRequest(payload);
      const { index, term, result } = await (decoded === null
        ? calls.command((ticket) => runner.propose(ticket, payload))
        : execute(decoded));
      return { kind: "committed", index, term, result: Buffer.from(result, "latin1") };
    } finally {
      budget.release(payload.length);
    }
  } catch (error) {
    if (error instanceof CallError) return { kind: "failed", fault: error.fault };
    throw error;
  }
}
