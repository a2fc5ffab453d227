/** Attacks with a member's own agent, or on its connection: genuine messages from the wrong sender. */
import { expect, onTestFinished } from "vitest";
import { createBootIdentity } from "../../../node/src/transport/identity.ts";
import { increment } from "../../support/clients.ts";
import type { Arena } from "./kit/arena.ts";
import { encodeHello, openEnclaveAt } from "./kit/attacker.ts";
import { startFakeFollower } from "./kit/fakeFollower.ts";
import { patience } from "./kit/patience.ts";

export async function anotherBootKey(arena: Arena): Promise<void> {
  const leader = await arena.leader();
  const followers = await arena.followers();
  const [member] = followers;
  const proxy = arena.hostOf(member).peers;
  const relay = { kind: "relay", port: arena.peerPort(member) } as const;
  const before = await arena.members(leader);
  const { bootKey } = await arena.proofOf(member);
  const attacker = await arena.bootOf(await openEnclaveAt(arena.agentOf(member)));
  const fakeFollower = await startFakeFollower(attacker, {
    of: arena.of,
    leaderPort: arena.peerPort(leader),
  });

  const { commitIndex } = await arena.status(leader);
  const signalFollowers = (signal: NodeJS.Signals) =>
    Promise.all(followers.map((position) => arena.cluster.kill(position, signal)));
  onTestFinished(async () => void (await signalFollowers("SIGCONT")));
  onTestFinished(() => proxy.behave(relay));
  proxy.behave({ kind: "relay", port: fakeFollower.port });
  await expect.poll(fakeFollower.claimed, patience).toBeGreaterThanOrEqual(commitIndex);
  await signalFollowers("SIGSTOP");
  const { value } = await arena.counterAt(leader);
  await expect(increment(arena.url(leader))).rejects.toThrow(/ 50[34] /);
  // It got the entry and claimed to hold it. If it counted, that would be a quorum.
  expect(fakeFollower.claimed()).toBeGreaterThan((await arena.status(leader)).commitIndex);
  expect(await arena.counterAt(leader)).toMatchObject({ value });
  proxy.behave(relay);
  await signalFollowers("SIGCONT");

  const increments = async () => (await increment(arena.url(member))).value;
  await expect.poll(() => increments().catch(() => 0), patience).toBeGreaterThan(value);
  await arena.cluster.waitUntilServing(60_000);
  // The log still names the boot that runs.
  expect(await arena.proofOf(member)).toMatchObject({ bootKey });
  const boots = (rows: typeof before) => rows.map((row) => [row.slot, row.bootKey]);
  expect(boots(await arena.members(leader))).toEqual(boots(before));
  await arena.recovers();
}

export async function manInTheMiddle(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const leader = await arena.leader();
  const [member] = await arena.followers();
  const [atLeader, atMember] = await Promise.all([leader, member].map(arena.witness));
  if (atLeader === undefined || atMember === undefined) return expect.unreachable();
  const { bootKey } = await arena.proofOf(member);
  const proxy = arena.hostOf(member).peers;
  onTestFinished(() => proxy.behave({ kind: "relay", port: arena.peerPort(member) }));
  const identity = await createBootIdentity();
  const hello = encodeHello(arena.of, await arena.proofOf(member));
  proxy.behave({ kind: "terminate", port: arena.peerPort(member), identity, hello });

  const detail = new RegExp(`over a channel of key ${identity.bootKey}`);
  await atLeader.rejected({ reason: "replay", detail });
  await atMember.rejected({ reason: "replay", detail });
  proxy.behave({ kind: "relay", port: arena.peerPort(member) });
  await arena.cluster.waitUntilServing(60_000);
  expect(await arena.proofOf(member)).toMatchObject({ bootKey });
  await arena.goesOn(mandate);
}

export async function changingBits(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const [member] = await arena.followers();
  const witness = await arena.witness(member);
  const proxy = arena.hostOf(member).peers;
  onTestFinished(() => proxy.behave({ kind: "relay", port: arena.peerPort(member) }));
  proxy.behave({ kind: "corrupt", port: arena.peerPort(member) });
  await witness.rejected({ reason: "garbage", detail: /TLS: ERR_SSL_.*BAD_RECORD_MAC/ });
  // The channel ended there, and the member that had connected tries again.
  await expect
    .poll(() => witness.counted("peer_rejected_total", 'reason="garbage"'), patience)
    .toBeGreaterThanOrEqual(3);
  proxy.behave({ kind: "relay", port: arena.peerPort(member) });
  await arena.cluster.waitUntilServing(60_000);
  await arena.goesOn(mandate);
}
