import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClusterChain } from "../../../node/src/chain/chain.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { readSettledAnchorIndex } from "../../../node/src/chain/finality.ts";
import { createCheckpointSigner } from "../../../node/src/chain/signed/checkpointTypedData.ts";
import { createVoteSigner } from "../../../node/src/chain/signed/votes.ts";
import type { Checkpoint } from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import { nameOfLog, newestBeginning } from "../../../node/src/consensus/state/beginning.ts";
import { bootKey, hash, type MemberId, mandate } from "../../../node/src/consensus/state/ids.ts";
import { catchFault } from "../../support/faults.ts";
import { patienceMs } from "../../support/patience.ts";
import { hashGenesis, makeBoot, makeRoster, sha256 } from "../consensus/support.ts";
import { createdBy } from "./createdBy.ts";
import { startWorld, testBootKey, type World } from "./nodes.ts";

// The tests share one chain: each continues where the last one ended.
let world: World;
let chains: readonly ClusterChain[];
const quoteHash = `0x${"9a".repeat(32)}`;
/** The first node restarts before the genesis is complete. */
const genesis = [bootKey("cc".repeat(32)), testBootKey(1), testBootKey(2)];
const checkpoint: Checkpoint = {
  beginning: hashGenesis(
    makeRoster(genesis.map((key, slot) => ({ ...makeBoot(slot), bootKey: key }))),
  ),
  index: 40,
  logRoot: hash("a1".repeat(32)),
  stateHash: hash("b2".repeat(32)),
};

beforeAll(async () => {
  world = await startWorld({ nodes: 5, genesisSize: 3, release: createdBy.release });
  chains = await Promise.all([0, 1, 2, 3, 4].map((node) => world.chain(node)));
  await world.register(0);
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

async function signCheckpoint(node: number, toSign: Checkpoint) {
  const { members, pending } = await nodeChain(0).read();
  const listed = [...members, ...pending].find(({ id }) => id === walletAddress(node));
  const wallet = world.enclaves[node]?.wallet;
  if (listed === undefined || wallet === undefined) throw new Error(`no node ${node}`);
  const signature = await createCheckpointSigner(nodeChain(0), wallet)(toSign);
  return { slot: listed.slot, checkpoint: toSign, signature };
}

test("a node reads the contract's version", () => {
  expect(nodeChain(0).contractVersion).toBe(createdBy.contractVersion);
});

test("a node that restarts during the genesis registers its new boot key in place of the old one", async () => {
  const restarted = bootKey("cc".repeat(32));
  await nodeChain(0).reregister(restarted, quoteHash);

  expect(await nodeChain(0).readRegistrationStatus()).toMatchObject({
    bootKey: restarted,
    waiting: true,
  });
  expect((await nodeChain(0).read()).view.roster.members).toEqual([
    { slot: 0, id: walletAddress(0), bootKey: restarted },
  ]);
});

test("nothing is anchored before the first mandate", async () => {
  const certificate = { checkpoint, signatures: [await signCheckpoint(0, checkpoint)] };
  expect(await catchFault(nodeChain(0).anchor(certificate))).toMatchObject({
    error: "NotStarted()",
  });
});

test("a member cannot replace its boot key by registering again", async () => {
  await world.register(1);
  await world.register(2);
  const { view } = await nodeChain(0).read();
  expect(view).toMatchObject({ mandate: 1, leader: walletAddress(0) });

  expect(await catchFault(nodeChain(0).reregister(testBootKey(0), quoteHash))).toEqual({
    code: "chain.reverted",
    call: "reregister",
    error: "AlreadyActive(0)",
  });
});

test("a pending node's registration is reported as waiting, and the node may register a new boot key", async () => {
  await world.register(3);
  const restarted = bootKey("dd".repeat(32));
  await nodeChain(3).reregister(restarted, quoteHash);

  const { view, members, pending } = await nodeChain(0).read();
  expect(view.pending).toEqual([{ slot: 3, id: walletAddress(3), bootKey: restarted }]);
  expect(pending).toHaveLength(1);
  expect(view.roster.members).toHaveLength(members.length);
  expect(await nodeChain(3).readRegistrationStatus()).toMatchObject({
    bootKey: restarted,
    waiting: true,
  });
});

test("admitting a member starts a new mandate with the same leader and one more member", async () => {
  const change = { mandate: mandate(1), slot: 3, bootKey: bootKey("dd".repeat(32)) };
  expect(await catchFault(nodeChain(1).admit(change))).toMatchObject({
    error: expect.stringMatching(/^NotLeader\(0x/),
  });
  const replaced = { ...change, bootKey: testBootKey(3) };
  expect(await catchFault(nodeChain(0).admit(replaced))).toMatchObject({ error: "NotPending(3)" });
  await nodeChain(0).admit(change);

  const { view } = await nodeChain(0).read();
  expect(view).toMatchObject({ mandate: 2, leader: walletAddress(0), pending: [] });
  expect(view.roster.members.map(({ slot }) => slot)).toEqual([0, 1, 2, 3]);
  expect(await nodeChain(3).readRegistrationStatus()).toMatchObject({
    kind: "registered",
    waiting: false,
  });
});

test("a checkpoint signed by a quorum can be anchored, and the anchor appears in the contract's state", async () => {
  const two = [await signCheckpoint(2, checkpoint), await signCheckpoint(0, checkpoint)];
  expect(await catchFault(nodeChain(0).anchor({ checkpoint, signatures: two }))).toMatchObject({
    error: "QuorumNotReached(2, 3)",
  });

  await nodeChain(0).anchor({
    checkpoint,
    signatures: [...two, await signCheckpoint(3, checkpoint)],
  });
  const { beginning, index, logRoot } = checkpoint;
  expect((await nodeChain(1).read()).view.anchor).toEqual({ beginning, index, logRoot });
});

test("on a chain without a sequencer, an anchor is settled only once another block follows", async () => {
  const endpoints = [createRpcEndpoint(world.anvil.url, 0, patienceMs)];
  const source = { endpoints, quorum: 1, contract: world.membership.contract, chainId: 1 };
  expect(await nodeChain(1).readSettledAnchorIndex()).toBe(Number.POSITIVE_INFINITY);
  expect(await readSettledAnchorIndex(source)).toBe(0);
  await world.anvil.rpc("evm_mine");
  expect(await readSettledAnchorIndex(source)).toBe(checkpoint.index);
});

test("an anchor is never replaced by an older one", async () => {
  const older = { ...checkpoint, index: 39 };
  const signatures = await Promise.all([0, 1, 2].map((node) => signCheckpoint(node, older)));
  expect(await catchFault(nodeChain(0).anchor({ checkpoint: older, signatures }))).toMatchObject({
    error: "AnchorNotNewer(39, 40)",
  });
});

test("a member that asks to leave is listed as departing until the leader removes it", async () => {
  await world.membership.leave(walletAddress(2));
  const { view } = await nodeChain(0).read();
  expect(view).toMatchObject({ mandate: 2, departing: [walletAddress(2)] });
  expect(view.roster.members).toHaveLength(4);

  await nodeChain(0).remove({ mandate: view.mandate, slot: 2 });
  const after = await nodeChain(0).read();
  expect(after.view).toMatchObject({ mandate: 3, leader: walletAddress(0), departing: [] });
  expect(after.view.roster.members.map(({ slot }) => slot)).toEqual([0, 1, 3]);
});

test("a removed member may register again, and is then pending", async () => {
  expect(await nodeChain(2).readRegistrationStatus()).toEqual({ kind: "token", tokenId: 3n });
  await world.register(2);
  const { view } = await nodeChain(0).read();
  expect(await nodeChain(2).readRegistrationStatus()).toMatchObject({
    kind: "registered",
    waiting: true,
  });
  expect(view.pending.map(({ id }) => id)).toEqual([walletAddress(2)]);
});

test("a pending node that leaves is removed at once", async () => {
  await world.membership.leave(walletAddress(2));
  expect((await nodeChain(0).read()).view).toMatchObject({
    mandate: 3,
    pending: [],
    departing: [],
  });
  expect(await nodeChain(2).readRegistrationStatus()).toEqual({ kind: "token", tokenId: 3n });
});

test("a member that did not ask to leave is removed by a quorum's signatures", async () => {
  const { view } = await nodeChain(0).read();
  const change = { mandate: view.mandate, slot: 1 };
  const deadline = Math.floor(Date.now() / 1_000) + 3_600;
  const vote = {
    kind: "removal",
    mandate: view.mandate,
    member: walletAddress(1),
    deadline,
  } as const;
  expect(await catchFault(nodeChain(0).remove(change))).toMatchObject({ error: "NotLeaving(1)" });
  const signatures = [0, 3].map(async (node) => {
    const wallet = world.enclaves[node]?.wallet ?? expect.unreachable(`there is no node ${node}`);
    const sign = createVoteSigner(nodeChain(0), wallet);
    return { slot: node, signature: await sign(vote) };
  });
  await nodeChain(0).submitRemoval({
    ...change,
    deadline,
    signatures: await Promise.all(signatures),
  });
  expect((await nodeChain(0).read()).view).toMatchObject({
    mandate: 3,
    departing: [walletAddress(1)],
  });
});

test("pending nodes are listed in order of their slots", async () => {
  await world.register(4);
  await world.register(2);
  const { view } = await nodeChain(0).read();
  const slots = view.pending.map(({ slot }) => slot);
  expect(slots).toEqual(slots.toSorted((a, b) => a - b));
  expect(view.pending).toHaveLength(2);
});

test("a member that signed two roots for one index is revoked when anybody reports both signatures", async () => {
  const one = await signCheckpoint(3, checkpoint);
  const sameRoot = await signCheckpoint(3, { ...checkpoint, stateHash: hash("b3".repeat(32)) });
  const foreign = await signCheckpoint(1, { ...checkpoint, logRoot: hash("a2".repeat(32)) });
  expect(await catchFault(nodeChain(1).reportEquivocation([one, sameRoot]))).toMatchObject({
    error: "NotEquivocation()",
  });
  expect(await catchFault(nodeChain(1).reportEquivocation([one, foreign]))).toMatchObject({
    error: expect.stringMatching(/^SignersDiffer\(0x/),
  });
  expect((await nodeChain(0).read()).view.revoked).toEqual([]);

  const other = await signCheckpoint(3, { ...checkpoint, logRoot: hash("a2".repeat(32)) });
  await nodeChain(1).reportEquivocation([one, other]);
  expect((await nodeChain(0).read()).view).toMatchObject({
    mandate: 3,
    revoked: [walletAddress(3)],
  });
});

test("17.1 from revision 4 on, only the first log to anchor after a cold start anchors again", async () => {
  const { view } = await nodeChain(0).read();
  const bootKeys = view.roster.members.map((member) => member.bootKey);
  await nodeChain(0).coldStart({ mandate: view.mandate, bootKeys, former: checkpoint.beginning });
  const newest = newestBeginning((await nodeChain(0).read()).view);
  async function anchor(changes: Partial<Checkpoint>) {
    const next = { ...checkpoint, ...changes };
    const signatures = await Promise.all([0, 1].map((node) => signCheckpoint(node, next)));
    await nodeChain(0).anchor({ checkpoint: next, signatures });
  }
  await anchor({ beginning: newest, index: 50 });

  const keptLog = nameOfLog(newest, checkpoint.beginning, sha256);
  const [outcome] = await Promise.allSettled([anchor({ beginning: keptLog, index: 60 })]);
  // Version 1 knows no paired names.
  const error = createdBy.contractVersion === 1 ? "StaleBeginning" : "LogOvertaken";
  const refusal = { reason: { message: expect.stringContaining(error) } };
  const hasRace = createdBy.release !== undefined && createdBy.contractVersion > 1;
  expect(outcome).toMatchObject(hasRace ? { status: "fulfilled" } : refusal);
  const { acceptsTwoLogs = false } = (await nodeChain(0).read()).view;
  expect(acceptsTwoLogs).toBe(hasRace);
  await anchor({ beginning: newest, index: 70 });
});
