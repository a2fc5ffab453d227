import { expect, test } from "vitest";
import { reverted } from "../../../../node/src/chain/errors.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import {
  bootKey,
  hash,
  type MemberId,
  mandate,
  memberId,
} from "../../../../node/src/consensus/state/ids.ts";
import { createRoster } from "../../../../node/src/consensus/state/roster.ts";
import {
  type ContractRequest,
  createContractRequester,
} from "../../../../node/src/runtime/contract/contractRequests.ts";
import type { Chain } from "../../../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";
import { recordingCount, recordingLog } from "../../../support/recorders.ts";

const [a, b, c, d] = ["a1", "b2", "c3", "d4"].map((byte) => memberId(`0x${byte.repeat(20)}`)) as [
  MemberId,
  MemberId,
  MemberId,
  MemberId,
];
const makeMember = (slot: number, id: MemberId) => ({
  slot,
  id,
  bootKey: bootKey("0b".repeat(32)),
});
/** Slots differ from positions, so that a test notices if they are confused. */
const view: ContractView = {
  mandate: mandate(5),
  leader: a,
  roster: createRoster([makeMember(3, a), makeMember(7, b), makeMember(9, c)], sha256Chain),
  genesisSize: 3,
  coldMandate: mandate(0),
  beginnings: [],
  revoked: [],
  departing: [],
  pending: [makeMember(8, d)],
  confirmed: true,
  anchor: null,
};
const checkpoint = {
  beginning: hash("be".repeat(32)),
  index: 12,
  logRoot: hash("e5".repeat(32)),
  stateHash: hash("f6".repeat(32)),
};
const otherRoot = { ...checkpoint, logRoot: hash("e6".repeat(32)) };
/** Stands in for a signature. `recoverCheckpointSigner` below reads it. */
const fakeSignature = (member: MemberId, of = checkpoint) => `${member} over ${of.logRoot}`;
const signed = (member: MemberId, signature = fakeSignature(member)) => ({ member, signature });

/** Submits one request, and returns the calls that reached the chain, as `[name, argument]`. */
async function submit(
  request: ContractRequest,
  changes: Partial<ContractView> = {},
  failure?: Error,
  attempts = 1,
) {
  const inputs: unknown[] = [];
  const sent: (readonly [string, unknown])[] = [];
  const chain = new Proxy({} as Chain, {
    get: (_, name: string) => async (argument: unknown) => {
      if (failure !== undefined) throw failure;
      sent.push([name, argument]);
    },
  });
  const { log, lines } = recordingLog();
  const counts = recordingCount();
  const contractRequester = createContractRequester({
    chain,
    signVote: async () => "",
    recoverCheckpointSigner: async ({ logRoot }, signature) => {
      const [signer, root] = signature.split(" over ");
      return signer !== undefined && root === logRoot ? memberId(signer) : null;
    },
    input: (input) => void inputs.push(input),
    refreshView: () => undefined,
    log,
    count: counts.count,
  });
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    contractRequester.submit(request, { ...view, ...changes });
    await contractRequester.idle();
  }
  const warnings = lines.filter(({ level }) => level === "warn");
  return { sent, inputs, warnings: warnings.map(({ fields }) => fields), counted: counts.counted };
}

test.each([
  { error: "StaleMandate(5, 6)", outcome: "overtaken", warnings: 0 },
  { error: "AnchorNotNewer(12, 30)", outcome: "overtaken", warnings: 0 },
  { error: "NotVoted(5, 1)", outcome: "overtaken", warnings: 0 },
  { error: "NotLeader()", outcome: "failed", warnings: 1 },
])(
  "a contract request that reverts with $error has the outcome $outcome",
  async ({ error, outcome, warnings }) => {
    const handOver: ContractRequest = { kind: "hand-over", mandate: mandate(5), successor: b };
    const result = await submit(handOver, {}, reverted("handOver", error));
    expect(result.warnings).toHaveLength(warnings);
    expect(result.counted).toContainEqual([
      "contract_requests_total",
      { kind: "hand-over", outcome },
    ]);
  },
);

const anchor = (signatures: readonly ReturnType<typeof signed>[]): ContractRequest => ({
  kind: "anchor",
  mandate: mandate(5),
  checkpoint,
  signatures,
});
const report = (first: string, second: string): ContractRequest => ({
  kind: "report-equivocation",
  mandate: mandate(5),
  member: b,
  signed: [
    { checkpoint, signature: first },
    { checkpoint: otherRoot, signature: second },
  ],
});
const failure = (kind: ContractRequest["kind"], reason: string) => ({
  request: kind,
  mandate: 5,
  fault: { reason: `Error: ${reason}` },
});

test("a pending node is admitted by its slot", async () => {
  const caughtUp = bootKey("0d".repeat(32));
  const { sent } = await submit({
    kind: "admit",
    mandate: mandate(5),
    member: d,
    bootKey: caughtUp,
  });
  expect(sent).toEqual([["admit", { mandate: 5, slot: 8, bootKey: caughtUp }]]);
});

test.each([
  { who: "a member", member: c, slot: 9 },
  { who: "a pending node", member: d, slot: 8 },
])("a removal of $who names its slot", async ({ member, slot }) => {
  const { sent } = await submit({ kind: "remove", mandate: mandate(5), member });
  expect(sent).toEqual([["remove", { mandate: 5, slot }]]);
});

test("an unlisted wallet is not removed, and a member is not admitted twice", async () => {
  const stranger = memberId(`0x${"e5".repeat(20)}`);
  const removal = await submit({ kind: "remove", mandate: mandate(5), member: stranger });
  expect(removal).toMatchObject({
    sent: [],
    warnings: [failure("remove", `member ${stranger} is not pending in mandate 5`)],
  });
  const again = {
    kind: "admit",
    mandate: mandate(5),
    member: a,
    bootKey: bootKey("0b".repeat(32)),
  };
  const admission = await submit(again as ContractRequest);
  expect(admission).toMatchObject({
    sent: [],
    warnings: [failure("admit", `member ${a} is not pending in mandate 5`)],
  });
});

test("a quorum's removal votes are sent to the chain by slot", async () => {
  const removal = {
    kind: "submit-removal",
    mandate: mandate(5),
    member: c,
    deadline: 600,
  } as const;
  const { sent } = await submit({ ...removal, signatures: [signed(b, "0xb"), signed(a, "0xa")] });
  const signatures = [
    { slot: 7, signature: "0xb" },
    { slot: 3, signature: "0xa" },
  ];
  expect(sent).toEqual([["submitRemoval", { mandate: 5, slot: 9, deadline: 600, signatures }]]);
});

test("the core learns that its anchor is mined", async () => {
  const signatures = [signed(c), signed(a)];
  expect(await submit(anchor(signatures))).toMatchObject({
    inputs: [{ kind: "anchor-mined", certificate: { checkpoint, signatures } }],
  });
});

test("a certificate goes to the chain with each signature at its member's slot", async () => {
  const { sent } = await submit(anchor([signed(c), signed(a)]));
  const signatures = [
    { slot: 9, signature: fakeSignature(c) },
    { slot: 3, signature: fakeSignature(a) },
  ];
  expect(sent).toEqual([["anchor", { checkpoint, signatures }]]);
});

test.each([
  ["another member's signature", signed(c, fakeSignature(a)), {}],
  ["a signature over another root", signed(c, fakeSignature(c, otherRoot)), {}],
  ["an empty signature", signed(c, "0x"), {}],
  ["a non-member's signature", signed(d), {}],
  ["a revoked member's signature", signed(c), { revoked: [c] }],
])(
  "%s is left out of a certificate if the remaining signatures are still a quorum",
  async (_, wrong, changes) => {
    const { sent, warnings } = await submit(anchor([wrong, signed(a), signed(b)]), changes);
    const signatures = [
      { slot: 3, signature: fakeSignature(a) },
      { slot: 7, signature: fakeSignature(b) },
    ];
    expect({ sent, warnings }).toMatchObject({
      sent: [["anchor", { checkpoint, signatures }]],
      warnings: [],
    });
  },
);

test("a certificate without a quorum of valid signatures is not sent, and the invalid signers are logged", async () => {
  const { sent, warnings } = await submit(
    anchor([signed(a), signed(b, "0x"), signed(c, fakeSignature(a))]),
  );
  const reason = `the certificate of index 12 lacks a quorum; the signatures of ${b}, ${c} were excluded`;
  expect({ sent, warnings }).toMatchObject({ sent: [], warnings: [failure("anchor", reason)] });
});

test("one member's signature, given twice, is not a quorum", async () => {
  const { sent, warnings } = await submit(anchor([signed(a), signed(a)]));
  const reason = "the certificate of index 12 lacks a quorum";
  expect({ sent, warnings }).toMatchObject({ sent: [], warnings: [failure("anchor", reason)] });
});

test("equivocation evidence is sent to the chain exactly as the member signed it", async () => {
  const { sent } = await submit(report(fakeSignature(b), fakeSignature(b, otherRoot)));
  const evidence = [
    { checkpoint, signature: fakeSignature(b) },
    { checkpoint: otherRoot, signature: fakeSignature(b, otherRoot) },
  ];
  expect(sent).toEqual([["reportEquivocation", evidence]]);
});

test("equivocation evidence that the accused member did not sign is not sent", async () => {
  const byOther = await submit(report(fakeSignature(b), fakeSignature(a, otherRoot)));
  const what = `the evidence of index 12 against ${b} is signed by`;
  expect(byOther).toMatchObject({
    sent: [],
    warnings: [failure("report-equivocation", `${what} ${a}`)],
  });
  const byNobody = await submit(report(fakeSignature(b, otherRoot), fakeSignature(b, otherRoot)));
  expect(byNobody).toMatchObject({
    sent: [],
    warnings: [failure("report-equivocation", `${what} nobody`)],
  });
});

test("a certificate is not sent again while its transaction waits for a block", async () => {
  const mined = Promise.withResolvers<void>();
  let sentCount = 0;
  const submitNoConfidence = () => {
    sentCount += 1;
    return mined.promise;
  };
  const requester = createContractRequester({
    chain: { submitNoConfidence } as unknown as Chain,
    signVote: async () => "",
    recoverCheckpointSigner: async () => null,
    input: () => undefined,
    refreshView: () => undefined,
    log: recordingLog().log,
    count: recordingCount().count,
  });
  const request: ContractRequest = {
    kind: "submit-no-confidence",
    mandate: view.mandate,
    successor: b,
    deadline: 100,
    signatures: [signed(b), signed(c)],
  };
  requester.submit(request, view);
  requester.submit(request, view);
  expect(sentCount).toBe(1);
  mined.resolve();
  await requester.idle();
  requester.submit(request, view);
  expect(sentCount).toBe(2);
});

test("a request that keeps failing in the same way is logged as a warning only once", async () => {
  const handOver: ContractRequest = { kind: "hand-over", mandate: mandate(5), successor: b };
  const { warnings } = await submit(handOver, {}, reverted("handOver", "NotLeader()"), 3);
  expect(warnings).toHaveLength(1);
});
