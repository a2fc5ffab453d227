import { expect, test } from "vitest";
import {
  type BootKey,
  bootKey,
  noHash,
  suspendedBoot,
} from "../../../node/src/consensus/state/ids.ts";
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import { createCertificates } from "../../../node/src/runtime/proofs/certificates.ts";
import type { Receipt } from "../../../node/src/runtime/proofs/receipt.ts";
import { createReceipts } from "../../../node/src/runtime/proofs/receipts.ts";
import { checkBootKey, type LogClient } from "../../../scripts/verify/bootKey.ts";
import type { MembersResponse } from "../../../scripts/verify/node.ts";
import { checkRoster } from "../../../scripts/verify/roster.ts";
import {
  addressForSlot,
  cluster,
  createCheckpoint,
  createEntries,
  createTestReplica,
  recoverCheckpointSigner,
  rosterForSlots,
  signCertificate,
} from "../../support/signedCheckpoints.ts";
import {
  membersResponse,
  onChain,
  records,
  sampleBootKey,
  slots,
  statusResponse,
} from "./samples.ts";

const rejoined = bootKey("77".repeat(32));
const rejoin = { kind: "rejoin", member: addressForSlot(5), bootKey: rejoined } as const;
const entries = createEntries(2_500, {
  1200: rejoin,
  1300: rejoin,
  1400: { ...rejoin, member: addressForSlot(1) },
  1500: { ...rejoin, bootKey: bootKey("88".repeat(32)) },
});
const member = records[2] as MemberRecord;

async function createReceipt(index: number, signers: readonly number[] = [0, 1]): Promise<Receipt> {
  const certificate = await signCertificate(signers, createCheckpoint(entries, 2_400));
  const replica = createTestReplica({ entries, certificate, roster: rosterForSlots(slots) });
  const certificates = createCertificates({
    replica: () => replica,
    recoverCheckpointSigner,
    cluster,
  });
  return createReceipts(() => replica, certificates).get(index);
}

const receipt = await createReceipt(1_300);
const toResponse = <Value>(value: Value) => ({ kind: "answer", value }) as const;

/** A node that serves its log, and returns `servedReceipt` for any index. */
function nodeWith(servedReceipt: unknown, firstIndex = 1) {
  const pages: (readonly [from: number, limit: number])[] = [];
  const node: LogClient = {
    async log(from, limit) {
      pages.push([from, limit]);
      const slice = entries.slice(Math.max(from, firstIndex) - 1, from - 1 + limit);
      const page = slice.map(({ index, body }) => {
        const content =
          body.kind === "rejoin" ? { member: body.member, bootKey: body.bootKey } : {};
        return { index, kind: body.kind, content };
      });
      return toResponse({ entries: page, firstIndex });
    },
    receipt: async () =>
      servedReceipt === null ? { kind: "none", reason: "gone" } : toResponse(servedReceipt),
  };
  return { node, pages };
}

async function find(
  quoted: BootKey,
  { node = nodeWith(receipt).node, rosters = unanimousRosters(quoted), of = member } = {},
) {
  return checkBootKey({ member: of, quoted, cluster: onChain, rosters, lastIndex: 2_500, node });
}

/** The responses of all three members. */
const unanimousRosters = (key: BootKey): readonly MembersResponse[] =>
  slots.map(() => membersResponse({ 5: key }));

test("the contract's boot key is accepted while no member reports a different one", async () => {
  const { result, actual } = await find(sampleBootKey(5));
  expect(result).toBe("ok");
  expect(actual).toBe("the contract's; 3 of 3 responding members agree");
});

test("a newer boot key is accepted with the receipt of the log entry that records it", async () => {
  const { node, pages } = nodeWith(receipt);
  const { result, actual } = await find(rejoined, { node });
  expect(result).toBe("ok");
  expect(actual).toMatch(
    /^named by entry 1300, whose receipt 2 members signed; 3 of 3 responding members/,
  );
  // Reads backwards from the newest entries, each only once.
  expect(pages).toEqual([
    [1_501, 1_000],
    [501, 1_000],
  ]);
});

test("a boot key that no quorum of the members reports fails verification", async () => {
  const rosters = [membersResponse(), membersResponse(), membersResponse({ 5: rejoined })];
  expect(await find(rejoined, { rosters })).toMatchObject({
    result: "failed",
    expected: sampleBootKey(5),
    actual: `${rejoined}; 1 of 3 responding members agree`,
  });
});

test("a lying member counts once, however many rows it reports", async () => {
  const [liar] = records;
  if (liar === undefined) return expect.unreachable();
  const rows = membersResponse();
  const forged = membersResponse({ 5: rejoined }).filter(({ wallet }) => wallet === member.id);
  const waiting = forged.map((row) => ({ ...row, role: "pending" }));
  const lie = [...rows, ...waiting, ...waiting];
  // The lying member itself passes, because rows of pending nodes are not compared with the contract's members.
  const own = checkRoster(
    liar,
    { status: toResponse(statusResponse(0)), members: toResponse(lie) },
    onChain,
  );
  expect(own.map(({ result }) => result)).not.toContain("failed");
  for (const rosters of [lie, [...forged, ...forged, ...rows]]) {
    const found = await find(rejoined, { rosters: [rosters, rows, rows] });
    expect(found).toMatchObject({ result: "failed", expected: sampleBootKey(5) });
  }
});

test("too few responding members are not a quorum, even if they agree", async () => {
  const failed = await find(sampleBootKey(5), {
    rosters: unanimousRosters(sampleBootKey(5)).slice(1, 2),
  });
  expect(failed).toMatchObject({ result: "failed", expected: "one that 2 members name" });
});

test("a boot key without a valid receipt is reported as unproven, even if the members agree", async () => {
  const forged = { ...receipt, prevHash: `0x${noHash}` };
  const few = await createReceipt(1_300, [0]).catch(() => null);
  expect(few).toBeNull();
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [null, /^not proven: gone; 3 of 3 responding members/],
    [forged, /^not proven: the receipt of entry 1300 fails at Merkle path; /],
    [await createReceipt(1_299), /^not proven: entry 1300 names another boot; /],
    [await createReceipt(1_200), /^not proven: entry 1300 names another boot; /],
  ];
  for (const [servedReceipt, reason] of cases) {
    const { result, actual } = await find(rejoined, { node: nodeWith(servedReceipt).node });
    expect(result).toBe("skipped");
    expect(actual).toMatch(reason);
  }
});

test("a boot key whose log entry was compacted cannot be proven", async () => {
  const { node } = nodeWith(receipt, 1_400);
  const { result, actual } = await find(rejoined, { node });
  expect(result).toBe("skipped");
  expect(actual).toMatch(/^not proven: no entry from 1400 on names it; /);
});

test("a member that the last cold start did not list has no boot key in the contract", async () => {
  const unnamed = { ...member, bootKey: bootKey("00".repeat(32)) };
  expect(await find(rejoined, { of: unnamed })).toMatchObject({ result: "ok" });
});

test.for([1_400, 1_500])("a log that lies about entry %i proves no boot key", async (index) => {
  const { kind, ...content } = rejoin;
  const log = async () => toResponse({ entries: [{ index, kind, content }], firstIndex: 1 });
  const node = { ...nodeWith(await createReceipt(index)).node, log };
  expect(await find(rejoined, { node })).toMatchObject({ result: "skipped" });
});

test("a member whose log cannot be read still passes, with an unproven boot key", async () => {
  const log = async () => ({ kind: "none", reason: "status 403" }) as const;
  const { actual } = await find(rejoined, { node: { ...nodeWith(receipt).node, log } });
  expect(actual).toMatch(/^not proven: status 403; /);
});

test("a suspended member is reported as such, and rows of pending nodes confirm no key", async () => {
  const suspended = await find(rejoined, { rosters: unanimousRosters(suspendedBoot) });
  expect(suspended).toMatchObject({
    result: "failed",
    actual: expect.stringContaining("suspended"),
  });
  const rosters = unanimousRosters(rejoined).map((rows) =>
    rows.map((row) => ({ ...row, role: "pending" })),
  );
  expect(await find(rejoined, { rosters })).toMatchObject({ result: "failed" });
});
