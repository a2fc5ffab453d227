/**
 * The list of attacks, against running nodes: each attack is refused, logged and counted, and the cluster continues
 * to serve. The threat model lists them all.
 */
import { afterAll, beforeAll, test } from "vitest";
import { increment } from "../../support/clients.ts";
import { anotherInstance } from "./brokenEnclave.ts";
import * as door from "./door.ts";
import * as hosts from "./hosts.ts";
import { type Arena, startArena } from "./kit/arena.ts";
import * as nodes from "./nodes.ts";
import * as pending from "./pending.ts";
import * as strangers from "./strangers.ts";
import * as wire from "./wire.ts";

let arena: Arena;

beforeAll(async () => {
  arena = await startArena();
  await increment(arena.url(0));
});
afterAll(() => arena?.stop(), 60_000);

test("a peer without a certificate, or with one that is not of a boot key", () =>
  door.withoutBootKey(arena));

test("a flood of messages before any hello", () => strangers.wordsBeforeHello(arena));

test("thousands of connections that say nothing, or half a handshake", () =>
  strangers.crowd(arena));

test("a genuine quote replayed with another boot key", () => door.replayedQuote(arena));

test("a quote for another contract on the same chain", () => door.quoteForAnotherContract(arena));

test("a quote for a contract of this address on another chain", () =>
  strangers.quoteForAnotherChain(arena));

test("a member on a machine that its host may debug", () => door.debuggableMachine(arena));

test("another tenant's app, of the same image and below the same KMS", () =>
  door.anotherTenant(arena));

test("a member's wallet with another boot key: a boot that does not count, however genuine", () =>
  wire.anotherBootKey(arena));

test("a man in the middle of the peer port, who poses as both ends", () =>
  wire.posingInTheMiddle(arena));

test("a man in the middle of the peer port, who changes bits", () => wire.changingBits(arena));

test("a registration copied from the mempool, sent for a higher fee", () =>
  nodes.copiedRegistration(arena));

test("a pending node that says what members alone may say: appends, promises, votes, vouchers", () =>
  pending.sayingWhatMembersSay(arena));

test("a pending node that says again what members told it", () =>
  pending.sayingAgainWhatWasHeard(arena));

test("a pending node that vouches for checkpoints far ahead, so that receipts never come", () =>
  pending.checkpointsWithoutEnd(arena));

test("a pending node whose command fills a frame", () => pending.commandThatFillsAFrame(arena));

test("a pending node that registers the addresses of other services", () =>
  pending.endpointsOfOthers(arena));

test("a pending node that registers the leader's address", () => pending.addressOfAnother(arena));

test("a leader whose host makes it refuse every other member", () =>
  hosts.leaderToldToRefuseAll(arena));

test("a PCCS that hangs, talks nonsense, or never ends", () => hosts.uselessPccs(arena));

test("an endpoint of the chain whose answers take seconds to read", () =>
  hosts.chainOfBrackets(arena));

test("another instance of the app, against a member with a wallet of its own", () =>
  anotherInstance(arena));

test("a clone of a member, on a copy of its disk: one of them counts, and the other ends", () =>
  nodes.cloneOfMember(arena));

test("a member that restarts with another compose file", () =>
  nodes.restartWithAnotherImage(arena));

test("a node with another compose file: let in while the contract allows it, and no longer", () =>
  nodes.nodeWithAnotherImage(arena));

test("a stale quote, of a boot that had one long ago", () => door.staleQuote(arena));
