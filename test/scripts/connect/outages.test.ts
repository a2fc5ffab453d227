/** `connect` through long outages. Quotes, collateral and all checks are real, and the chain and the network are not. */

import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { unreachable } from "../../../node/src/chain/errors.ts";
import type { GracePeriods } from "../../../node/src/runtime/attestation.ts";
import { collateralGrace } from "../../../node/src/runtime/attestation.ts";
import { chainGraceMsDefault } from "../../../node/src/runtime/contract/chainGrace.ts";
import { fetchCollateral } from "../../../node/src/tee/collateral/pccs.ts";
import type { Enclave } from "../../../node/src/tee/own/enclave.ts";
import { verifyMembers } from "../../../scripts/connect/verified.ts";
import { openContract } from "../../../scripts/verify/contract.ts";
import { type MemberResponses, queryMembers } from "../../../scripts/verify/queryMembers.ts";
import { reportToJson } from "../../../scripts/verify/report.ts";
import { localVerifyOptions } from "../../../scripts/verify/verifyOptions.ts";
import { examineCluster } from "../../../scripts/verify/verifyTarget.ts";
import { createTestPki, model, startPccs } from "../../node/tee/simulatedPccs.ts";
import { key, tlsKey } from "../../node/tee/support.ts";
import { patienceMs } from "../../support/patience.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";
import {
  admissionOf,
  attestation,
  chainOf,
  cluster,
  nonce,
  openSimulatedEnclave,
} from "../verify/attestations.ts";
import { onChain, records, statusResponse } from "../verify/samples.ts";

vi.mock("../../../scripts/verify/queryMembers.ts");
vi.mock("../../../scripts/verify/contract.ts");
vi.mock("../../../scripts/lib/terminal.ts");
vi.mock("../../../scripts/connect/weaknesses.ts", () => ({
  createWeaknessCheck: () => async () => ({ refusal: null, isCurrent: true }),
}));

const hourMs = 3_600_000;
const threeDays = { chainMs: 72 * hourMs, collateralMs: 72 * hourMs };
const pki = await createTestPki();
let simulator: Simulator;
let enclave: Enclave;

beforeAll(async () => {
  simulator = await startSimulator({ instances: 1, args: ["--seed", pki.seed] });
  enclave = await openSimulatedEnclave(simulator);
});
afterAll(() => simulator.stop());

/** A cluster of one member, which always names the same block and serves the same collateral. */
async function createWorld(grace: GracePeriods | null = threeDays) {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const chain = chainOf(20, admissionOf(simulator));
  const pccs = await startPccs(pki);
  const collateral = await fetchCollateral(model, { url: pccs.url, timeoutMs: patienceMs });
  const response = {
    ...(await attestation(enclave, chain)),
    collateral,
    grace: grace ?? { chainMs: chainGraceMsDefault, collateralMs: collateralGrace.msDefault },
  };
  const wallet = enclave.wallet.address;
  const sample = records[0] ?? expect.unreachable();
  const member = { ...sample, id: wallet, instanceId: enclave.instanceId, bootKey: key };
  const status = statusResponse(0, {
    leader: { ...member, wallet },
    chain: { id: cluster.chainId, contract: cluster.contract, block: 19 },
  });
  const network = { hasQuote: true, hasChain: true, tlsKey };
  const ask = <Value>(read: () => Promise<Value>) =>
    network.hasChain ? read() : Promise.reject(unreachable("status 503"));
  const state = {
    ...onChain,
    ...cluster,
    members: [member],
    view: { ...onChain.view, leader: wallet },
  };
  vi.mocked(openContract).mockReturnValue({
    address: cluster.contract,
    endpoints: [],
    read: async () => ({ ...state, block: await ask(chain.head) }),
    blockAt: (number) => ask(() => chain.blockAt(number)),
    readAdmission: () => ask(chain.readAdmission),
  });
  vi.mocked(queryMembers).mockImplementation(async () => {
    const responses = {
      member,
      endpoint: member.endpoint,
      nonce,
      client: { peers: () => [{ key: network.tlsKey }] },
      attestation: network.hasQuote
        ? { kind: "answer", value: response }
        : { kind: "none", reason: "the guest agent is down" },
      status: { kind: "answer", value: status },
      members: { kind: "answer", value: [{ ...member, wallet, role: "leader" }] },
    };
    return { listedMembers: [responses as unknown as MemberResponses], unlistedNode: null };
  });
  const options = {
    ...localVerifyOptions(),
    root: simulator.attestationRoot,
    contract: cluster.contract,
    rpc: [`${pccs.url}/no-chain`],
    pccs: pccs.url,
    timeoutMs: patienceMs,
  };
  const connect = await verifyMembers(options);
  async function isTrustedAfter(hours: number): Promise<boolean> {
    vi.setSystemTime(Date.now() + hours * hourMs);
    pccs.state.now = new Date();
    return (await connect.reverify([], () => false)).members.length === 1;
  }
  return { chain, pccs, member, response, status, network, options, connect, isTrustedAfter };
}

test.for([
  { evidence: "hasChain", reason: /CHAIN_GRACE_MS.*status 503/, causes: ["chain"] },
  { evidence: "hasQuote", reason: /the guest agent is down/, causes: [] },
] as const)(
  "a member is trusted for the grace period, and again after the outage, if $evidence is false",
  async ({ evidence, reason, causes }) => {
    const { network, connect, options, isTrustedAfter } = await createWorld();
    network[evidence] = false;
    await expect(verifyMembers(options)).rejects.toThrow();
    expect(await isTrustedAfter(70)).toBe(true);
    expect(connect.listDeadlines().map(({ cause }) => cause)).toEqual(causes);
    expect(await isTrustedAfter(3)).toBe(false);
    expect(connect.findOutage()).toMatch(reason);
    network[evidence] = true;
    expect(await isTrustedAfter(0)).toBe(true);
    expect([connect.findOutage(), connect.listDeadlines()]).toEqual([null, []]);
  },
);

test.for([
  { grace: null, hours: 72 },
  { grace: { ...threeDays, chainMs: 10_000 * hourMs }, hours: 720 },
])("a member that reports $grace gets $hours hours", async ({ grace, hours }) => {
  const { network, isTrustedAfter } = await createWorld(grace);
  network.hasChain = false;
  expect([await isTrustedAfter(hours - 0.1), await isTrustedAfter(0.2)]).toEqual([true, false]);
});

test.for([
  { grace: null, isTrusted: false },
  { grace: threeDays, isTrusted: true },
])("a key without a verdict is accepted by an old view only within $grace", async (each) => {
  const { network, isTrustedAfter } = await createWorld(each.grace);
  network.tlsKey = "00".repeat(32);
  expect(await isTrustedAfter(0)).toBe(false);
  Object.assign(network, { tlsKey, hasChain: false });
  expect(await isTrustedAfter(70)).toBe(each.isTrusted);
});

test("an intermediary cannot set the grace period", async () => {
  const { network, response, isTrustedAfter } = await createWorld(null);
  response.grace = threeDays;
  network.tlsKey = "00".repeat(32);
  expect(await isTrustedAfter(0)).toBe(false);
  Object.assign(network, { tlsKey, hasChain: false });
  expect(await isTrustedAfter(2)).toBe(false);
});

test("a member that names an old block passes, unless --max-age is set", async () => {
  const { chain, options, isTrustedAfter } = await createWorld();
  chain.extend(1_000);
  expect(await isTrustedAfter(100)).toBe(true);
  expect((await examineCluster(options)).verdict.passing).toBe(1);
  await expect(verifyMembers({ ...options, maxAgeMs: 600_000 })).rejects.toThrow("fails at block");
});

test("a stuck endpoint ends nothing, even after an election", async () => {
  const { status, isTrustedAfter } = await createWorld();
  Object.assign(status, { mandate: 3, chain: { ...status.chain, block: 1_000 } });
  expect(await isTrustedAfter(100)).toBe(true);
});

test("collateral that expires while the PCCS is down gets one grace period, but not from verify", async () => {
  const { pccs, options, connect, response, isTrustedAfter } = await createWorld();
  pccs.state.faults = ["unavailable"];
  expect(reportToJson(await examineCluster(options))).toMatchObject({
    verified: false,
    members: [{ passes: false, judgement: "unjudged" }],
  });
  const lifeMs = Date.parse(JSON.parse(response.collateral.tcbInfo).nextUpdate) - Date.now();
  expect(await isTrustedAfter(lifeMs / hourMs + 70)).toBe(true);
  expect((connect.listDeadlines()[0]?.leftMs() ?? 0) / hourMs).toBeCloseTo(2);
  await expect(verifyMembers(options)).rejects.toThrow("fails at collateral");
  expect(await isTrustedAfter(3)).toBe(false);
  expect(connect.findOutage()).toContain("the collateral is valid from");
  pccs.state.faults = [];
  await expect.poll(() => isTrustedAfter(0), { timeout: patienceMs }).toBe(true);
});

test.for(["composeHashAllowed", "osImageAllowed", "deviceAllowed", "revoked"])(
  "a member that withholds its quote loses its trust as soon as %s changes",
  async (name) => {
    const { chain, member, network, isTrustedAfter } = await createWorld();
    network.hasQuote = false;
    if (name === "revoked") member.revoked = true;
    else chain.state.admission = { ...chain.state.admission, [name]: false };
    expect(await isTrustedAfter(0)).toBe(false);
  },
);

test("a revoked certificate ends trust without a quote or the chain, and older collateral does not undo that", async () => {
  const { pccs, network, isTrustedAfter } = await createWorld();
  Object.assign(network, { hasQuote: false, hasChain: false });
  pccs.state.faults = ["pck-revoked"];
  await isTrustedAfter(48);
  await expect.poll(() => isTrustedAfter(0), { timeout: patienceMs }).toBe(false);
  pccs.state.faults = ["unavailable"];
  network.hasQuote = true;
  expect(await isTrustedAfter(0)).toBe(false);
});

test("without --pccs, the members' collateral needs no refresh until it expires", async () => {
  const { options, response } = await createWorld();
  const { pccs: _, ...withoutPccs } = options;
  const { reverify, listDeadlines } = await verifyMembers(withoutPccs);
  expect(listDeadlines()).toEqual([]);
  vi.setSystemTime(Date.parse(JSON.parse(response.collateral.tcbInfo).nextUpdate) + hourMs);
  expect((await reverify([])).members).toHaveLength(1);
  expect(listDeadlines()).toMatchObject([{ cause: "collateral" }]);
});

test("a PCCS that serves only expired collateral starts the grace period too", async () => {
  const { connect, response } = await createWorld();
  vi.setSystemTime(Date.parse(JSON.parse(response.collateral.tcbInfo).nextUpdate) + hourMs);
  await connect.reverify([]);
  expect(connect.listDeadlines()).toMatchObject([{ cause: "collateral" }]);
});

test("an unexpected error in a member's checks leaves that member unjudged", async () => {
  const { chain, options } = await createWorld();
  vi.spyOn(chain, "blockAt").mockRejectedValue(new RangeError("not a block number"));
  const report = await examineCluster(options, { isSufficient: () => true });
  expect(reportToJson(report)).toMatchObject({
    members: [{ passes: false, judgement: "unjudged" }],
  });
});

test("a member that serves no collateral is verified with that of the PCCS", async () => {
  const { options, response } = await createWorld();
  Object.assign(response, { collateral: undefined });
  expect((await verifyMembers(options)).trusted.members).toHaveLength(1);
});
