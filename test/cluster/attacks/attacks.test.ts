/**
 * The list of attacks, against running nodes: each attack is refused, logged and counted, and the cluster continues
 * to serve. The threat model lists them all.
 */
import { afterAll, beforeAll, test } from "vitest";
import { increment } from "../../support/clients.ts";
import * as door from "./admission.ts";
import { anotherInstance } from "./brokenEnclave.ts";
import * as hosts from "./hosts.ts";
import { type Arena, startArena } from "./kit/arena.ts";
import * as nodes from "./nodes.ts";
import * as pending from "./pending.ts";
import * as strangers from "./strangers.ts";
import * as wire from "./wire.ts";

let arena: Arena;

beforeAll(async () => {
  arena = await startArena({ REATTEST_EVERY_MS: "2000" });
  await increment(arena.url(0));
});
afterAll(() => arena?.stop(), 60_000);

test("a peer whose TLS certificate is not that of a boot key is rejected", () =>
  door.withoutBootKey(arena));

test("a peer that floods a member with messages before its handshake is rejected", () =>
  strangers.messagesBeforeHello(arena));

test("members survive thousands of silent or half-open connections", () =>
  strangers.connectionFlood(arena));

test("a genuine quote replayed with another boot key is rejected", () => door.replayedQuote(arena));

test("a quote for another contract on the same chain is rejected", () =>
  door.quoteForAnotherContract(arena));

test("a quote for the same contract address on another chain is rejected", () =>
  strangers.quoteForAnotherChain(arena));

test("a member on a debuggable machine is rejected", () => door.debuggableMachine(arena));

test("another tenant's app with the same image and KMS is rejected", () =>
  door.anotherTenant(arena));

test("a genuine node with a member's wallet but another boot key does not count as that member", () =>
  wire.anotherBootKey(arena));

test("a man in the middle cannot impersonate both ends of a peer connection", () =>
  wire.manInTheMiddle(arena));

test("a man in the middle cannot change bits on a peer connection undetected", () =>
  wire.changingBits(arena));

test("a registration cannot be stolen by front-running it with a higher fee", () =>
  nodes.copiedRegistration(arena));

test("a pending node cannot send members' messages: appends, promises, votes, vouchers", () =>
  pending.forgedMemberMessages(arena));

test("a pending node gains nothing by replaying members' messages", () =>
  pending.replayedMemberMessages(arena));

test("a pending node cannot block receipts by signing checkpoints far ahead of the log", () =>
  pending.farFutureCheckpoints(arena));

test("members survive a command of the maximum frame size from a pending node", () =>
  pending.commandThatFillsAFrame(arena));

test("a pending node gains nothing by registering other services' addresses", () =>
  pending.endpointsOfOthers(arena));

test("a pending node gains nothing by registering the leader's address", () =>
  pending.addressOfAnother(arena));

test("the cluster survives a leader whose host makes it reject every other member", () =>
  hosts.leaderRejectsAllPeers(arena));

test("members survive a PCCS that hangs, returns garbage, or streams forever", () =>
  hosts.brokenPccs(arena));

test("members survive an RPC endpoint whose responses take seconds to parse", () =>
  hosts.slowToParseRpcResponses(arena));

test("another instance of the app cannot impersonate a member that has its own wallet", () =>
  anotherInstance(arena));

test("only one of a member and its disk clone counts as the member, and the other exits", () =>
  nodes.cloneOfMember(arena));

test("a member that restarts with another compose file is rejected", () =>
  nodes.restartWithAnotherImage(arena));

test("a node with another compose file is admitted only while the contract allows it", () =>
  nodes.nodeWithAnotherImage(arena));

test("a stale quote from an old boot is rejected", () => door.staleQuote(arena));
