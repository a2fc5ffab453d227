/** A workload proves which code it runs, and nobody else can do so for it. */

import { generateKeyPairSync } from "node:crypto";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { memberId } from "../../../node/src/consensus/state/ids.ts";
import type { VerifyWorkload, WorkloadProof } from "../../../node/src/runtime/attestation.ts";
import { toAnyVersionUser } from "../../../node/src/stateMachine/etcd/anyVersion.ts";
import { type Enclave, openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { proveWorkload, workloadReportData } from "../../../node/src/tee/workload.ts";
import { catchFault } from "../../support/faults.ts";
import { recordingLog } from "../../support/recorders.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";
import {
  cluster,
  createTestChain,
  createTestProver,
  createTestVerification,
  permissiveAdmission,
} from "./support.ts";

let simulator: Simulator;
let enclave: Enclave;
let proof: WorkloadProof;
let user: string;
const statement = { publicKey: generatePublicKey(), nonce: "17".repeat(32) };

beforeAll(async () => {
  simulator = await startSimulator({ instances: 2, pccs: true });
  enclave = await openEnclave({ endpoint: simulator.sockets[0], log: recordingLog().log });
  proof = await proveWorkload(simulator.sockets[0], cluster, statement);
  user = `${simulator.appId}/${simulator.composeHash}`;
});
afterAll(() => simulator.stop());

function generatePublicKey(): string {
  const { publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return publicKey.export({ type: "spki", format: "der" }).toString("hex");
}

/** The contract lists neither the workload's app nor its code, as is usual. */
function verifier(change: Partial<ReturnType<typeof permissiveAdmission>> = {}): VerifyWorkload {
  const members = { appId: "ab".repeat(20), composeHashAllowed: false };
  const chain = createTestChain(10, { ...permissiveAdmission(simulator), ...members, ...change });
  return createTestVerification(simulator, chain, enclave).verifyWorkload;
}
const isUser = async (name: string) => name === user;

test("a workload's quote binds its public key to the user for its app and compose hash", async () => {
  const { publicKey } = statement;
  await expect(verifier()(proof, isUser)).resolves.toEqual({ user, publicKey });
});

test("a genuine quote is refused for another key, nonce or cluster", async () => {
  const verify = verifier();
  const forged = [{ publicKey: generatePublicKey() }, { nonce: "18".repeat(32) }];
  for (const change of forged) {
    const fault = await catchFault(verify({ ...proof, ...change }, isUser));
    expect(fault).toMatchObject({ code: "quote.rejected", check: "report data" });
  }
  const elsewhere = { ...cluster, contract: `0x${"c1".repeat(20)}` };
  const foreign = await proveWorkload(simulator.sockets[0], elsewhere, statement);
  expect(await catchFault(verify(foreign, isUser))).toMatchObject({ check: "report data" });
});

test("a member's quote is refused as a workload's quote, even with the caller's nonce", async () => {
  const { quote, eventLog } = await createTestProver(
    enclave,
    createTestChain(10, permissiveAdmission(simulator)),
  )();
  const fault = await catchFault(verifier()({ ...proof, quote, eventLog }, isUser));
  expect(fault).toMatchObject({ check: "report data" });
});

test("a machine without a dstack key of the app is refused, whatever it claims", async () => {
  const verify = verifier();
  const reportData = workloadReportData(cluster, statement);
  const other = await proveWorkload(simulator.sockets[1], cluster, statement);
  // The key of another machine, and then a member's, which has another purpose.
  const { keyProof, signature } = other;
  const byOther = await catchFault(verify({ ...proof, keyProof, signature }, isUser));
  expect(byOther).toMatchObject({ check: "app key" });
  const signed = `0x${Buffer.from(enclave.wallet.sign(reportData)).toString("hex")}`;
  const byMember = { ...proof, keyProof: enclave.keyProof, signature: signed };
  expect(await catchFault(verify(byMember, isUser))).toMatchObject({ check: "derived key" });
});

test("an unknown user is refused before the expensive checks", async () => {
  const unreachable = { ...proof, keyProof: enclave.keyProof };
  const fault = await catchFault(verifier()(unreachable, async () => false));
  expect(fault).toMatchObject({
    check: "app and compose hash",
    actual: user,
    expected: `a user of the store; \`dstack-cluster workload ${user} --role ROLE\` creates that user`,
  });
});

test("workloads must run on devices and images that are allowed for members", async () => {
  const fault = await catchFault(verifier({ deviceAllowed: false })(proof, isUser));
  expect(fault).toMatchObject({ check: "device" });
  const images = { osImagesRestricted: true, osImageAllowed: false };
  expect(await catchFault(verifier(images)(proof, isUser))).toMatchObject({ check: "OS image" });
});

test("a malformed proof is refused with quote.malformed", async () => {
  for (const sent of [{}, null, { ...proof, publicKey: "x" }, { ...proof, quote: "04" }]) {
    const fault = await catchFault(verifier()(sent, isUser));
    expect(fault).toMatchObject({ code: "quote.malformed" });
  }
});

test("the user members/app must run code that the contract allows for members", async () => {
  const own = { ...proof, user: "members/app" };
  const isOwn = async (name: string) => name === own.user;
  const allowing = (composeHashAllowed: boolean) =>
    verifier({ appId: simulator.appId, composeHashAllowed });
  await expect(allowing(true)(own, isOwn)).resolves.toMatchObject({ user: "members/app" });
  expect(await catchFault(allowing(false)(own, isOwn))).toMatchObject({ check: "compose hash" });
  const otherAppVerifier = verifier({ composeHashAllowed: true });
  expect(await catchFault(otherAppVerifier(own, isOwn))).toMatchObject({ check: "app id" });
  const asRoot = allowing(true)({ ...proof, user: "root" }, async () => true);
  expect(await catchFault(asRoot)).toMatchObject({ code: "quote.malformed" });
});

test("a key of a root that the contract does not list is accepted only for the programs beside this node", async () => {
  const kmsRoot = memberId(`0x${"99".repeat(20)}`);
  const verify = verifier({ appId: simulator.appId, composeHashAllowed: true, kmsRoot });
  const anyUser = async () => true;
  await expect(verify({ ...proof, user: "members/app" }, anyUser)).resolves.toBeDefined();
  expect(await catchFault(verify(proof, anyUser))).toMatchObject({ check: "KMS root" });
});

test("an app's contract is read only for a holder of the app's key, and never for members/app", async () => {
  const anyVersion = toAnyVersionUser(simulator.appId);
  const readVersionStatus = vi.fn(async () => "allowed" as const);
  const grants = { listGrants: () => [{ user: anyVersion, role: "private" }], readVersionStatus };
  const chain = createTestChain(10, permissiveAdmission(simulator));
  const { verifyWorkload } = createTestVerification(simulator, chain, enclave, { grants });
  const verify = (change: object) => verifyWorkload({ ...proof, ...change }, async () => true);
  expect(await catchFault(verify({ keyProof: enclave.keyProof }))).toMatchObject({
    check: "derived key",
  });
  expect(await catchFault(verify({ user: anyVersion }))).toMatchObject({ code: "quote.malformed" });
  expect(await verify({ user: "members/app" })).toMatchObject({ user: "members/app" });
  expect(readVersionStatus).not.toHaveBeenCalled();
  expect(await verify({})).toMatchObject({ user: anyVersion });
});
