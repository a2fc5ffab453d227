import { expect, test } from "vitest";
import type { Snapshot } from "../../../../node/src/consensus/state/snapshot.ts";
import type { FetchPiece } from "../../../../node/src/runtime/state/storeFiles.ts";
import { realDisk } from "../../../../node/src/storage/disk.ts";
import { makeBoot } from "../../consensus/support.ts";
import { faultyDisk } from "../faultyDisk.ts";
import { flipBit } from "../sample.ts";
import { makeValue, openMember, run, type TestMember } from "./member.ts";

const mebibyte = 1_048_576;

async function startLeader(): Promise<{ leader: TestMember; snapshot: Snapshot }> {
  const leader = await openMember();
  for (let at = 0; at < 7; at += 1) await leader.put(`k${at}`, makeValue(`${at}`, 500_000));
  return { leader, snapshot: await leader.snapshot() };
}

/** @returns the number of bytes that arrived; null if the files are not whole */
async function fetch(follower: TestMember, leader: TestMember, snapshot: Snapshot, piecesMax = 99) {
  follower.others.splice(0, 1, leader.answer);
  let [pieces, bytes] = [0, 0];
  const from: FetchPiece = async (request) => {
    if (request.name.endsWith(".values")) pieces += 1;
    if (pieces > piecesMax) return null;
    bytes += request.length;
    return await follower.client.fetchPieceFrom(makeBoot(0))(request);
  };
  return (await follower.files.fetch(snapshot, from)) ? bytes : null;
}

async function expectSameStore(follower: TestMember, leader: TestMember, snapshot: Snapshot) {
  await follower.restore(snapshot);
  const [own, leaders] = [
    await run(follower.machine.capture()),
    await run(leader.machine.capture()),
  ];
  expect(Buffer.compare(own, leaders)).toBe(0);
}

test("an interrupted snapshot transfer resumes after a restart", async () => {
  const { leader, snapshot } = await startLeader();
  const first = await openMember();
  expect(await fetch(first, leader, snapshot, 2)).toBeNull();
  await first.journal.close();
  const follower = await openMember({ directory: first.directory });
  const bytes = await fetch(follower, leader, snapshot);
  expect(bytes).toBeGreaterThan(mebibyte);
  expect(bytes).toBeLessThanOrEqual(7 * 500_016 - mebibyte + leader.measure(".index"));
  await expectSameStore(follower, leader, snapshot);
});

test("transferring a later snapshot sends only what was written since the previous snapshot", async () => {
  const { leader, snapshot } = await startLeader();
  const follower = await openMember();
  await fetch(follower, leader, snapshot);
  await leader.put("k0", makeValue("new", 5_000));
  const later = await leader.snapshot();
  expect(await fetch(follower, leader, later)).toBeLessThan(5_500);
  await expectSameStore(follower, leader, later);
});

test("a damaged index is not sent to other members, and its member writes a new index", async () => {
  const { leader, snapshot } = await startLeader();
  const follower = await openMember();
  flipBit(`${leader.directory}/${leader.list(".index")[0]}`, 3);
  expect(await fetch(follower, leader, snapshot)).toBeNull();
  expect(leader.files.wantsSnapshot()).toBe(true);
  const again = await leader.snapshot();
  expect(await fetch(follower, leader, again)).not.toBeNull();
  await expectSameStore(follower, leader, again);
});

test("a snapshot that is authenticated with another cluster's key is not fetched", async () => {
  const { leader, snapshot } = await startLeader();
  const stranger = await openMember({ sealKey: new Uint8Array(32) });
  expect(await fetch(stranger, leader, snapshot)).toBeNull();
  expect(stranger.list(".values")).toEqual([]);
});

test.each(["promises", "../snapshot", "00000001.segment", `${"0".repeat(24)}.index`])(
  "a member does not send the file %s",
  async (name) => {
    const { leader } = await startLeader();
    expect(await leader.files.readPiece({ name, offset: 0, length: 8, hash: "" })).toBeNull();
  },
);

test("the pieces of one file are requested together, and may arrive in any order", async () => {
  const { leader, snapshot } = await startLeader();
  const follower = await openMember();
  const held: (() => void)[] = [];
  const fetched = follower.files.fetch(snapshot, async (request) => {
    if (request.name.endsWith(".values")) await new Promise<void>((resolve) => held.push(resolve));
    return await leader.files.readPiece(request);
  });
  await expect.poll(() => held.length).toBe(4);
  held.pop()?.();
  await expect.poll(() => follower.measure(".values")).toBeGreaterThan(3 * mebibyte);
  for (const release of held.toReversed()) release();
  expect(await fetched).not.toBeNull();
  await expectSameStore(follower, leader, snapshot);
});

test("the files of a replaced snapshot are kept for as long as it is offered", async () => {
  const { leader, snapshot } = await startLeader();
  const [offeredIndex] = leader.list(".index");
  leader.files.maintain(leader.machine.store());
  leader.offered.push(snapshot.state);
  // A request with the wrong hash makes the leader write a whole new index.
  await leader.files.readPiece({ name: offeredIndex ?? "", offset: 0, length: 8, hash: "" });
  await leader.snapshot();
  const follower = await openMember();
  expect(await fetch(follower, leader, snapshot)).not.toBeNull();
  leader.offered.pop();
  leader.files.maintain(leader.machine.store());
  await expect.poll(() => leader.list(".index")).not.toContain(offeredIndex);
});

test("a follower leaves no file of an index that its full disk has refused", async () => {
  const { leader, snapshot } = await startLeader();
  const [sent = ""] = leader.list(".index");
  const disk = faultyDisk(realDisk("none"));
  const follower = await openMember({ disk });
  const strikes = (path: string) => path.endsWith(".index") && !path.endsWith(sent);
  disk.fail({ code: "ENOSPC", arrivingBytes: 0, strikes });
  expect(await fetch(follower, leader, snapshot)).toBeNull();
  expect(follower.list(".index")).toEqual([sent]);
  disk.heal();
  await fetch(follower, leader, snapshot);
  await expectSameStore(follower, leader, snapshot);
});
