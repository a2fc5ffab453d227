/** What a verifier reports for each fault that the real simulator can inject. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DstackClientV0 } from "@phala/dstack-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { BootProof } from "../../../node/src/runtime/attestation.ts";
import { getWalletDerivation, proveKey } from "../../../node/src/tee/keyProof.ts";
import { createGuestAgent } from "../../../node/src/tee/own/agent.ts";
import { type Enclave, openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { createWallet } from "../../../node/src/tee/own/wallet.ts";
import { parseQuote, rejected } from "../../../node/src/tee/quote/quote.ts";
import { call } from "../../simulator/support.ts";
import { catchFault } from "../../support/faults.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { recordingLog } from "../../support/recorders.ts";
import { type Simulator, type SimulatorOptions, startSimulator } from "../../support/simulator.ts";
import { createTestPki, startPccs, withIntelTcbLevels } from "./simulatedPccs.ts";
import {
  createTestChain,
  createTestProver,
  createTestVerification,
  permissiveAdmission,
  type VerifierOverrides,
} from "./support.ts";

let simulator: Simulator;
let enclave: Enclave;
beforeAll(async () => {
  simulator = await startSimulator({ instances: 1, pccs: true });
  enclave = await openEnclave({ endpoint: simulator.sockets[0], log: recordingLog().log });
});
afterAll(() => simulator.stop());

const chain = () => createTestChain(10, permissiveAdmission(simulator));

/** The fault that a verifier for the good simulator finds in a proof from another one. */
async function verifyFaultySimulator(options: SimulatorOptions): Promise<unknown> {
  const bad = await startSimulator({ instances: 1, ...options });
  try {
    const log = recordingLog().log;
    const member = await openEnclave({ endpoint: bad.sockets[0], log });
    const testChain = chain();
    const prove = createTestProver(member, testChain);
    if (options.faults?.includes("replayed-quote") === true) await member.quote(new Uint8Array(64));
    return await catchFault(
      createTestVerification(simulator, testChain, member).verify(await prove()),
    );
  } finally {
    await bad.stop();
  }
}

async function proofAndVerifier(change: VerifierOverrides = {}) {
  const testChain = chain();
  const proof = await createTestProver(enclave, testChain)();
  return {
    proof,
    there: testChain,
    ...createTestVerification(simulator, testChain, enclave, change),
  };
}

test("a valid proof is accepted", async () => {
  const { proof, verify, reverify } = await proofAndVerifier();
  expect(await verify(proof)).toMatchObject({ tcbStatus: "UpToDate" });
  expect(await reverify(proof)).toMatchObject({ deviceId: simulator.deviceId });
});

test("a member is accepted after its host has updated the TDX module under it", async () => {
  const own = await startSimulator({ instances: 1 });
  onTestFinished(own.stop);
  const [socket = ""] = own.sockets;
  const member = await openEnclave({ endpoint: socket, log: recordingLog().log });
  const testChain = chain();
  const { verify } = createTestVerification(simulator, testChain, member);
  const before = await createTestProver(member, testChain)();
  await call(socket, "/host/UpdateTdxModule", { tdx_svn: "060102" });
  const after = await createTestProver(member, testChain)();

  expect([before, after].map(({ quote }) => quote.slice(0, 4))).toEqual(["0400", "0500"]);
  expect(parseQuote(Buffer.from(after.quote, "hex"))).toMatchObject({
    teeTcbSvn: "050102".padEnd(32, "0"),
    teeTcbSvn2: "060102".padEnd(32, "0"),
  });
  expect(await verify(after)).toMatchObject({ tcbStatus: "UpToDate" });
});

test("a member with the extended report of TDX 1.5 is accepted", async () => {
  const own = await startSimulator({ instances: 1, args: ["--quote-body", "4"] });
  onTestFinished(own.stop);
  const member = await openEnclave({ endpoint: own.sockets[0], log: recordingLog().log });
  const testChain = chain();
  const proof = await createTestProver(member, testChain)();

  expect(parseQuote(Buffer.from(proof.quote, "hex")).signedBytes).toHaveLength(54 + 885);
  const { verify } = createTestVerification(simulator, testChain, member);
  expect(await verify(proof)).toMatchObject({ tcbStatus: "UpToDate" });
});

test("an unpatched member is accepted until the grace period ends, even if the PCCS has nothing newer", async () => {
  // In Intel's levels for this model, the module with SVN 5 lacks the update of 13 November 2024.
  const own = await startSimulator({ instances: 1, args: ["--tdx-svn", "050103"] });
  onTestFinished(own.stop);
  const pki = await createTestPki("dstack-cluster");
  const pccs = await startPccs(pki, withIntelTcbLevels(pki, "90C06F000000"));
  pccs.state.now = new Date("2025-10-25");
  const member = await openEnclave({ endpoint: own.sockets[0], log: recordingLog().log });
  const proof = await createTestProver(member, chain())();
  let now = "2025-11-27";
  const { reverify } = createTestVerification({ ...own, pccs: pccs.url }, chain(), member, {
    dateMs: () => Date.parse(now),
    collateralGraceMs: 30 * 86_400_000,
  });

  expect(await reverify(proof)).toMatchObject({ tcbGraceEndsMs: Date.parse("2025-11-28") });
  now = "2025-11-29";
  expect(await catchFault(reverify(proof))).toMatchObject({
    check: "TCB status",
    actual: "OutOfDate (the grace period ended at 2025-11-28T00:00:00.000Z)",
  });
});

const rejectedFor = (check: string) => ({ code: "quote.rejected", check });
test.each([
  ["wrong-report-data", { code: "quote.reportDataMismatch" }],
  ["replayed-quote", { code: "quote.reportDataMismatch" }],
  ["debug", rejectedFor("debug attribute")],
  ["service-td", rejectedFor("service TDs")],
  ["wrong-event-log", rejectedFor("event log, RTMR3")],
  ["foreign-root", rejectedFor("chain of trust")],
  ["bad-signature", rejectedFor("chain of trust")],
] as const)("the quote fault %s is reported with the matching error", async (fault, expected) => {
  expect(await verifyFaultySimulator({ faults: [fault] })).toMatchObject(expected);
});

test.each([
  ["out-of-date", { ...rejectedFor("TCB status"), actual: "OutOfDate" }],
  ["tcb-revoked", { ...rejectedFor("TCB status"), actual: "Revoked" }],
  ["pck-revoked", rejectedFor("chain of trust")],
  ["expired-collateral", { code: "quote.unverifiable" }],
  ["not-found", { code: "quote.unverifiable" }],
  ["unavailable", { code: "quote.unverifiable" }],
] as const)(
  "the collateral fault %s is reported with the matching error",
  async (fault, expected) => {
    await simulator.setFaults([fault]);
    try {
      const { proof, verify } = await proofAndVerifier();
      expect(await catchFault(verify(proof))).toMatchObject(expected);
    } finally {
      await simulator.setFaults([]);
    }
  },
);

test("a boot is refused once the contract stops allowing it, and accepted when it is allowed again", async () => {
  const { proof, there: testChain, verify, reverify } = await proofAndVerifier();
  await verify(proof);
  testChain.state.admission = { ...testChain.state.admission, composeHashAllowed: false };
  expect(await catchFault(reverify(proof))).toEqual({
    ...rejectedFor("compose hash"),
    expected: "one that the contract allows",
    actual: simulator.composeHash,
  });
  testChain.state.admission = { ...testChain.state.admission, composeHashAllowed: true };
  expect(await reverify(proof)).toMatchObject({ composeHash: simulator.composeHash });
});

test("a running boot can be verified again, however old its block is", async () => {
  const { proof, there: testChain, verify, reverify } = await proofAndVerifier();
  testChain.extend(1_000);
  expect(await catchFault(verify(proof))).toMatchObject({ code: "quote.stale" });
  expect(await reverify(proof)).toMatchObject({ tcbStatus: "UpToDate" });
});

test("turning the clock back does not keep expired collateral valid, because the chain's time is used", async () => {
  const {
    proof,
    there: testChain,
    verify,
  } = await proofAndVerifier({
    dateMs: () => 0,
    ageMsMax: Number.MAX_SAFE_INTEGER,
  });
  testChain.stamp(Date.now());
  expect(await verify(proof)).toMatchObject({ tcbStatus: "UpToDate" });
  const fortyDays = 40 * 86_400_000;
  testChain.stamp(Date.now() + fortyDays);
  expect(await catchFault(verify(proof))).toMatchObject({ code: "quote.unverifiable" });
});

test("only listed OS measurements are accepted if a list is configured", async () => {
  const { mrTd, rtmr0, rtmr1, rtmr2 } = await readMeasurements(enclave);
  const file = (image: object) => {
    const path = join(temporaryFolder(), "images.json");
    writeFileSync(path, JSON.stringify([{ name: "simulator", ...image }]));
    return path;
  };
  const good = await proofAndVerifier({ osMeasurements: file({ mrTd, rtmr0, rtmr1, rtmr2 }) });
  expect(await good.verify(good.proof)).toMatchObject({ tcbStatus: "UpToDate" });
  const other = "99".repeat(48);
  const bad = await proofAndVerifier({ osMeasurements: file({ mrTd: other, rtmr1, rtmr2 }) });
  expect(await catchFault(bad.verify(bad.proof))).toMatchObject(rejectedFor("OS measurements"));
});

async function readMeasurements(of: Enclave) {
  const { quote } = await of.quote(new Uint8Array(64));
  const at = (offset: number) => quote.slice(offset * 2, (offset + 48) * 2);
  return { mrTd: at(184), rtmr0: at(376), rtmr1: at(424), rtmr2: at(472) };
}

test("an instance cannot pose as another instance or a listed OS image by emitting events", async () => {
  const shared = await startSimulator({ instances: 2, pccs: true });
  onTestFinished(() => shared.stop());
  const [victimId = ""] = shared.instanceIds;
  const [, socket = ""] = shared.sockets;
  const client = new DstackClientV0(socket);
  const emitted = {
    "app-id": shared.appId,
    "compose-hash": shared.composeHash,
    "instance-id": victimId,
    "os-image-hash": "05".repeat(32),
  };
  for (const [name, payload] of Object.entries(emitted)) {
    await client.emitEvent(name, Buffer.from(payload, "hex"));
  }
  // All instances share the app's key, and GetKey accepts any path and purpose.
  const { path, purpose } = getWalletDerivation(victimId, null);
  const derived = await createGuestAgent(socket).key(path, purpose);
  const { proof: keyProof } = proveKey(derived, purpose, shared.appId);
  const own = await openEnclave({ endpoint: socket, log: recordingLog().log });
  const testChain = createTestChain(10, permissiveAdmission(shared));
  const proof = await createTestProver(
    { ...own, wallet: createWallet(derived.key), keyProof },
    testChain,
  )();

  const { verify } = createTestVerification(shared, testChain, { instanceId: victimId });
  expect(await catchFault(verify(proof))).toMatchObject(rejectedFor("instance id"));
  const masked = { ...proof, eventLog: withoutNames(proof.eventLog) };
  expect(await catchFault(verify(masked))).toMatchObject(rejectedFor("event log, digests"));
});

/** Presents the guest's own events as boot events, which have digests but no names. */
function withoutNames(eventLog: string): string {
  type Entry = { readonly imr: number; readonly event: string; readonly event_payload: string };
  const entries = JSON.parse(eventLog) as Entry[];
  const ready = entries.findIndex(({ event }) => event === "system-ready");
  const eventDigest = ({ event, event_payload: payload }: Entry) =>
    createHash("sha384")
      .update(Buffer.from("01000008", "hex"))
      .update(`:${event}:`)
      .update(Buffer.from(payload, "hex"))
      .digest("hex");
  const nameless = { event_type: 0, event: "", event_payload: "" };
  return JSON.stringify(
    entries.map((entry, at) =>
      entry.imr === 3 && at <= ready
        ? { ...entry, ...nameless, digest: eventDigest(entry) }
        : entry,
    ),
  );
}

test("a boot with an unreadable event log is rejected", async () => {
  const { proof, verify } = await proofAndVerifier();
  expect(await catchFault(verify({ ...proof, eventLog: "{}" }))).toMatchObject({
    ...rejectedFor("evidence"),
    actual: expect.stringMatching(/^unreadable \(its event log.*\)$/),
  });
});

test.each([
  ["TCB status", "the quote's TCB status is a, expected b"],
  ["TD attributes", "the quote's TD attributes are a, expected b"],
])("a refusal for the %s reads as a sentence", (check, message) => {
  expect(rejected(check, { actual: "a", expected: "b" }).message).toBe(message);
});

test("a member whose contract record has another instance id is refused", async () => {
  const testChain = chain();
  const proof: BootProof = await createTestProver(enclave, testChain)();
  const { verify } = createTestVerification(simulator, testChain, { instanceId: "ee".repeat(20) });
  expect(await catchFault(verify(proof))).toEqual({
    ...rejectedFor("instance id"),
    expected: "ee".repeat(20),
    actual: simulator.instanceIds[0],
  });
});
