import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClusterChain } from "../../../node/src/chain/chain.ts";
import { createVoteSigner } from "../../../node/src/chain/signed/votes.ts";
import {
  bootKey,
  hash,
  type Mandate,
  type MemberId,
  mandate,
  noHash,
} from "../../../node/src/consensus/state/ids.ts";
import { createRoster } from "../../../node/src/consensus/state/roster.ts";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import { catchFault } from "../../support/faults.ts";
import { hashGenesis, withColdStart } from "../consensus/support.ts";
import { startWorld, testBootKey, testRegistration, type World } from "./nodes.ts";

// The tests share one chain: each continues where the last one ended.
let world: World;
let chains: readonly ClusterChain[];

beforeAll(async () => {
  world = await startWorld({ nodes: 5, genesisSize: 3, tokens: 4 });
  chains = await Promise.all([0, 1, 2, 3, 4].map((node) => world.chain(node)));
});
afterAll(() => world.stop());

function nodeChain(node: number): ClusterChain {
  const chain = chains[node];
  if (chain === undefined) throw new Error(`there is no node ${node}`);
  return chain;
}

function walletAddress(node: number): MemberId {
  return world.enclaves[node]?.wallet.address ?? expect.unreachable(`there is no node ${node}`);
}

async function register(node: number, tokenId = BigInt(node + 1)): Promise<void> {
  const instanceId = world.enclaves[node]?.instanceId ?? "";
  await nodeChain(node).register(tokenId, testRegistration(node, instanceId));
}

test("before anyone registered, there is no mandate, no leader and no member", async () => {
  const { view, members, pending, owner } = await nodeChain(0).read();

  expect(view).toEqual({
    mandate: 0,
    leader: null,
    roster: createRoster([], sha256Chain),
    genesisSize: 3,
    coldMandate: 0,
    beginnings: [],
    revoked: [],
    departing: [],
    pending: [],
    confirmed: true,
    anchor: null,
  });
  expect({ members, pending }).toEqual({ members: [], pending: [] });
  // The first account of every development chain. It deploys the contract.
  expect(owner).toBe("0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266");
});

test("a node finds the token minted to its wallet, or learns that it has none", async () => {
  expect(await nodeChain(0).readRegistrationStatus()).toEqual({ kind: "token", tokenId: 1n });
  expect(await nodeChain(4).readRegistrationStatus()).toEqual({
    kind: "no-token",
    wallet: walletAddress(4),
  });
});

test("a registration with the guest agent's key proof is accepted and appears in the contract's state", async () => {
  await register(0);
  const { view, members } = await nodeChain(0).read();

  expect(view.mandate).toBe(0);
  expect(members).toEqual([
    {
      slot: 0,
      tokenId: 1n,
      id: walletAddress(0),
      instanceId: world.enclaves[0]?.instanceId,
      bootKey: testBootKey(0),
      endpoint: "http://127.0.0.1:8081",
      peerEndpoint: "127.0.0.1:9081",
      revoked: false,
      departing: false,
    },
  ]);
  const { endpoint, peerEndpoint } = testRegistration(0, "");
  const addresses = { endpoint, peerEndpoint };
  const registered = { kind: "registered", tokenId: 1n, bootKey: testBootKey(0), ...addresses };
  expect(await nodeChain(0).readRegistrationStatus()).toEqual({ ...registered, waiting: true });
});

test("registering with another instance's id is refused, with the contract's error and its arguments", async () => {
  const foreign = testRegistration(1, world.enclaves[2]?.instanceId ?? "");
  const fault = await catchFault(nodeChain(1).register(2n, foreign));
  expect(fault).toMatchObject({ code: "chain.reverted", call: "register" });
  expect((fault as { error: string }).error).toMatch(/^[A-Z]\w+\(.*\)$/);
});

test("registering with another wallet's token is refused with NotNodeWallet", async () => {
  expect(await catchFault(register(1, 3n))).toEqual({
    code: "chain.reverted",
    call: "register",
    error: expect.stringMatching(/^NotNodeWallet\(3, 0x[0-9a-fA-F]{40}, 0x[0-9a-fA-F]{40}\)$/),
  });
});

test("the registration that completes the genesis starts mandate 1 and names a leader", async () => {
  await Promise.all([register(1), register(2)]);
  const { view, members } = await nodeChain(0).read();

  expect(view.mandate).toBe(1);
  expect(members.map(({ id }) => id).sort()).toEqual([0, 1, 2].map(walletAddress).sort());
  expect(members.map(({ id }) => id)).toContain(view.leader);
  expect(view.roster).toEqual(createRoster(members, sha256Chain));
  expect(view.beginnings).toEqual([hashGenesis(view.roster)]);
  expect(await nodeChain(0).readRegistrationStatus()).toMatchObject({
    kind: "registered",
    waiting: false,
  });
});

test("a node that registers after genesis is pending, and not in the roster", async () => {
  const before = await nodeChain(0).read();
  await register(3);
  const { view, pending } = await nodeChain(0).read();

  expect(pending.map(({ id }) => id)).toEqual([walletAddress(3)]);
  const waiting = [{ slot: 3, id: walletAddress(3), bootKey: testBootKey(3) }];
  expect(view).toEqual({ ...before.view, pending: waiting });
  expect(await nodeChain(3).readRegistrationStatus()).toMatchObject({
    kind: "registered",
    waiting: true,
  });
});

test("a node that moved updates its endpoints in the contract, and keeps its slot", async () => {
  const moved = { endpoint: "https://node.example", peerEndpoint: "[fd00::1]:9081" };
  const before = await nodeChain(0).read();
  await nodeChain(0).updatePeerEndpoint(moved.peerEndpoint);
  await nodeChain(0).updateEndpoint(moved.endpoint);
  const { view, members } = await nodeChain(0).read();

  expect(view).toEqual(before.view);
  expect(members.find(({ id }) => id === walletAddress(0))).toMatchObject(moved);
  expect(await nodeChain(0).readRegistrationStatus()).toMatchObject(moved);
});

test("announcing a boot does not change the contract state that nodes read", async () => {
  const before = await nodeChain(0).read();
  await nodeChain(0).announceBoot(bootKey("cc".repeat(32)), `0x${"dd".repeat(32)}`);
  const after = await nodeChain(0).read();

  expect(after.block.number).toBe(before.block.number + 1n);
  expect(after.members).toEqual(before.members);
});

test("a quorum's signatures, in any order, start the next mandate under the successor", async () => {
  const { view } = await nodeChain(0).read();
  const successor = await findFollower();
  const deadline = Math.floor(Date.now() / 1_000) + 3_600;
  const statement = { mandate: view.mandate, successorSlot: successor.slot, deadline };
  const signatures = await signVotes(statement, view.leader, [2, 0]);
  await nodeChain(3).submitNoConfidence({ ...statement, signatures });

  const after = await nodeChain(1).read();
  expect(after.view).toMatchObject({ mandate: view.mandate + 1, leader: successor.id });
});

test("a no-confidence certificate for a past mandate is refused as stale, without spending gas", async () => {
  const successor = await findFollower();
  const deadline = Math.floor(Date.now() / 1_000) + 3_600;
  const statement = { mandate: mandate(1), successorSlot: successor.slot, deadline };
  const certificate = {
    ...statement,
    signatures: await signVotes(statement, walletAddress(0), [0, 1]),
  };
  const before = await world.anvil.rpc<string>("eth_getBalance", [walletAddress(0), "latest"]);

  expect(await catchFault(nodeChain(0).submitNoConfidence(certificate))).toEqual({
    code: "chain.reverted",
    call: "submitNoConfidence",
    error: "StaleMandate(1, 2)",
  });
  expect(await world.anvil.rpc("eth_getBalance", [walletAddress(0), "latest"])).toBe(before);
});

test("members vote one by one, can withdraw a vote, and the deciding vote starts the mandate", async () => {
  const { view } = await nodeChain(0).read();
  const successor = await findFollower();
  const vote = { mandate: view.mandate, successorSlot: successor.slot };

  await nodeChain(0).castVote({ ...vote, noConfidence: true });
  await nodeChain(0).castVote({ ...vote, noConfidence: false });
  await nodeChain(1).castVote({ ...vote, noConfidence: true });
  expect((await nodeChain(0).read()).view.mandate).toBe(view.mandate);

  await nodeChain(2).castVote({ ...vote, noConfidence: true });
  const after = await nodeChain(0).read();
  expect(after.view).toMatchObject({ mandate: view.mandate + 1, leader: successor.id });
});

test("a leader change lists the voters who decided it, whichever blocks are read", async () => {
  const { members } = await nodeChain(0).read();
  const findSlots = (...nodes: number[]) =>
    members.filter(({ id }) => nodes.map(walletAddress).includes(id)).map(({ slot }) => slot);
  async function votersAfter(
    change: (
      against: { mandate: Mandate; successorSlot: number },
      leader: MemberId | null,
    ) => Promise<void>,
  ) {
    const { view } = await nodeChain(0).read();
    await change(
      { mandate: view.mandate, successorSlot: (await findFollower()).slot },
      view.leader,
    );
    const { number } = (await nodeChain(0).read()).block;
    const [alone] = await nodeChain(0).readMandates(number, number);
    expect((await nodeChain(0).readMandates(0n, number)).at(-1)).toEqual(alone);
    return alone?.voters;
  }

  const bySignatures = await votersAfter(async (against, leader) => {
    await nodeChain(1).castVote({ ...against, noConfidence: true });
    const statement = { ...against, deadline: Math.floor(Date.now() / 1_000) + 3_600 };
    await nodeChain(0).submitNoConfidence({
      ...statement,
      signatures: await signVotes(statement, leader, [0, 2]),
    });
  });
  expect(bySignatures).toEqual(findSlots(0, 2));
  const oneByOne = await votersAfter(async (against) => {
    await nodeChain(0).castVote({ ...against, noConfidence: true });
    await nodeChain(0).castVote({ ...against, noConfidence: false });
    await nodeChain(1).castVote({ ...against, noConfidence: true });
    await nodeChain(2).castVote({ ...against, noConfidence: true });
  });
  expect(oneByOne).toEqual(findSlots(1, 2));
});

test("simultaneous votes of all members start one mandate, and no vote is lost to a nonce conflict", async () => {
  const { view } = await nodeChain(0).read();
  const successor = await findFollower();
  const vote = { mandate: view.mandate, successorSlot: successor.slot, noConfidence: true };

  const outcomes = await Promise.all(
    [0, 1, 2].map((node) => catchFault(nodeChain(node).castVote(vote))),
  );
  const refusals = outcomes.filter((outcome) => outcome !== "accepted");
  expect(refusals.length).toBeLessThanOrEqual(1);
  for (const refusal of refusals) {
    expect(refusal).toMatchObject({ error: `StaleMandate(${view.mandate}, ${view.mandate + 1})` });
  }
  expect((await nodeChain(0).read()).view.mandate).toBe(view.mandate + 1);
});

test("the leader can transfer leadership, and a follower cannot", async () => {
  const { view } = await nodeChain(0).read();
  const leader = [0, 1, 2].find((node) => walletAddress(node) === view.leader) ?? -1;
  const successor = await findFollower();
  const change = { mandate: view.mandate, successorSlot: successor.slot };

  const follower = [0, 1, 2].find((node) => node !== leader) ?? -1;
  const fault = await catchFault(nodeChain(follower).handOver(change));
  expect(fault).toMatchObject({ error: expect.stringMatching(/^NotLeader\(0x/) });

  await nodeChain(leader).handOver(change);
  expect((await nodeChain(0).read()).view.leader).toBe(successor.id);
});

test("a cold start replaces the roster's boot keys, and appends a new beginning", async () => {
  const { view, members } = await nodeChain(0).read();
  const leader = [0, 1, 2].find((node) => walletAddress(node) === view.leader) ?? -1;
  const bootKeys = members.map(({ slot }) => bootKey(`${slot}`.padStart(64, "e")));
  const start = { mandate: view.mandate, bootKeys };
  const unknown = hash("ab".repeat(32));
  expect(
    await catchFault(nodeChain(leader).coldStart({ ...start, former: unknown })),
  ).toMatchObject({
    error: `UnknownBeginning(0x${unknown})`,
  });
  const [former = noHash] = view.beginnings;
  await nodeChain(leader).coldStart({ ...start, former });

  const after = await nodeChain(0).read();
  const cold = withColdStart(view, after.view.roster, view.mandate + 1);
  expect(after.view.beginnings).toEqual(cold.beginnings);
  expect(after.view).toMatchObject({ mandate: view.mandate + 1, coldMandate: view.mandate + 1 });
  expect(after.members.map((member) => member.bootKey)).toEqual(bootKeys);
  expect(after.view.roster.hash).not.toBe(view.roster.hash);
});

test("concurrent calls from one wallet get different nonces", async () => {
  const calls = Array.from({ length: 8 }, (_, at) =>
    nodeChain(0).announceBoot(bootKey(`${at}`.padStart(64, "f")), `0x${"dd".repeat(32)}`),
  );
  await expect(Promise.all(calls)).resolves.toHaveLength(8);
});

test("a revoked member is listed as revoked in the contract's state, and a revoked non-member's token status is revoked", async () => {
  await world.membership.revoke(2n);
  await world.membership.revoke(4n);
  const { view } = await nodeChain(0).read();

  expect(view.revoked).toEqual([walletAddress(1)]);
  expect(await nodeChain(1).readRegistrationStatus()).toMatchObject({
    kind: "registered",
    tokenId: 2n,
  });
  expect(await nodeChain(3).readRegistrationStatus()).toEqual({ kind: "revoked", tokenId: 4n });
});

test("a transaction from a wallet without funds fails with the endpoint's message", async () => {
  await world.anvil.rpc("anvil_setBalance", [walletAddress(0), "0x0"]);
  const fault = await catchFault(nodeChain(0).announceBoot(testBootKey(0), `0x${"dd".repeat(32)}`));
  expect(fault).toMatchObject({ code: "chain.refused", call: "announceBoot" });
  expect((fault as { reason: string }).reason).toMatch(/insufficient funds/i);
});

async function findFollower() {
  const { view, members } = await nodeChain(0).read();
  const [other] = members.filter(({ id }) => id !== view.leader);
  if (other === undefined) throw new Error("there is no other member");
  return other;
}

async function signVotes(
  statement: { mandate: Mandate; successorSlot: number; deadline: number },
  leader: MemberId | null,
  nodes: readonly number[],
) {
  const { members } = await nodeChain(0).read();
  if (leader === null) throw new Error("there is no leader to depose");
  const vote = { kind: "no-confidence", leader, ...statement } as const;
  return await Promise.all(
    nodes.map(async (node) => {
      const enclave = world.enclaves[node];
      const member = members.find(({ id }) => id === enclave?.wallet.address);
      if (enclave === undefined || member === undefined) throw new Error(`no member ${node}`);
      const sign = createVoteSigner(nodeChain(0), enclave.wallet);
      return { slot: member.slot, signature: await sign(vote) };
    }),
  );
}
