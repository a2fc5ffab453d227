import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { unreachable } from "../../../node/src/chain/errors.ts";
import { memberId } from "../../../node/src/consensus/state/ids.ts";
import type { Attestation } from "../../../node/src/runtime/api/evidence.ts";
import type { Admission } from "../../../node/src/runtime/attestation.ts";
import type { Collateral } from "../../../node/src/tee/collateral/collateral.ts";
import type { Enclave } from "../../../node/src/tee/own/enclave.ts";
import { createPresenter } from "../../../node/src/tee/own/present.ts";
import type { Certificate } from "../../../node/src/tee/quote/certificates.ts";
import { readRoot } from "../../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../../node/src/tee/quote/intelRoot.ts";
import { QuoteError, unverifiable } from "../../../node/src/tee/quote/quote.ts";
import { DisprovedError, requireAttested } from "../../../scripts/verify/attestedStatement.ts";
import { appraise } from "../../../scripts/verify/evidence.ts";
import type {
  AttestationPolicy,
  PresentedEvidence,
} from "../../../scripts/verify/evidenceTypes.ts";
import { groups, judge as judgeFindings } from "../../../scripts/verify/finding.ts";
import { attestationSchema } from "../../../scripts/verify/node.ts";
import { createTestProver } from "../../node/tee/support.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";
import {
  admissionOf,
  attestation,
  chainOf,
  cluster,
  createAttestationPolicy,
  nonce,
  openSimulatedEnclave,
  toPresentedEvidence,
} from "./attestations.ts";

let simulator: Simulator;
let enclave: Enclave;
let other: Enclave;
let chain: ReturnType<typeof chainOf>;
let root: Certificate;
let response: Attestation;
let collateral: Collateral;

beforeAll(async () => {
  simulator = await startSimulator({ instances: 2, pccs: true });
  root = readRoot(readFileSync(simulator.attestationRoot));
  chain = chainOf(20, admissionOf(simulator));
  [enclave, other] = await Promise.all([
    openSimulatedEnclave(simulator),
    openSimulatedEnclave(simulator, 1),
  ]);
  response = await attestation(enclave, chain, { simulator });
  collateral = parseCollateral(response);
});
afterAll(() => simulator.stop());

/** The collateral as the verifier reads it. */
function parseCollateral(input: Attestation): Collateral {
  return attestationSchema.parse(input).collateral ?? expect.unreachable("no collateral");
}

type Change = Parameters<typeof createAttestationPolicy>[2];

async function judge(input: Partial<PresentedEvidence> = {}, change: Change = {}) {
  const attestationPolicy = await createAttestationPolicy(chain, { root, collateral }, change);
  return appraise({ ...toPresentedEvidence(enclave, response), ...input }, attestationPolicy);
}

async function listFailures(input: Partial<PresentedEvidence>, change: Change = {}) {
  const { findings } = await judge(input, change);
  return findings.filter(({ result }) => result === "failed");
}

const toCheckNames = (findings: readonly { group: string; check: string }[]) =>
  findings.map(({ group, check }) => `${group}: ${check}`);

test("a member's own response passes every check", async () => {
  const { findings, proof, ownRoot } = await judge();
  expect(findings.filter(({ result }) => result !== "ok")).toEqual([]);
  expect(proof).toMatchObject({ quote: response.quote, bootKey: response.bootKey });
  expect(ownRoot).toBe("Simulated SGX Root CA");
  const asked = new Set(findings.map(({ group }) => group));
  expect(groups.filter((group) => !asked.has(group))).toEqual(["channel", "same log root"]);
});

test("every check is in the expected group", async () => {
  const { findings } = await judge();
  const of = (group: string) =>
    findings.filter((finding) => finding.group === group).map(({ check }) => check);
  expect(of("chain of trust")).toEqual([
    "chain of trust",
    "QE vendor",
    "TDX module's signer",
    "debug attribute",
    "TD attributes",
    "TCB status",
    "TCB status by contract",
    "device",
  ]);
  expect(of("freshness")).toEqual(["nonce", "block"]);
  expect(of("roster")).toEqual([
    "instance id",
    "derived key",
    "app key",
    "KMS root",
    "wallet",
    "report data",
    "wallet signature",
  ]);
  expect(of("measurements")).toContain("compose hash");
});

const admissionCases: readonly (readonly [string, Partial<Admission>, string])[] = [
  ["compose hash", { composeHashAllowed: false }, "measurements: compose hash"],
  ["device", { deviceAllowed: false }, "chain of trust: device"],
  ["OS image", { osImagesRestricted: true, osImageAllowed: false }, "measurements: OS image"],
  ["app", { appId: "ab".repeat(20) }, "measurements: app id"],
  ["KMS root", { kmsRoot: memberId(`0x${"ab".repeat(20)}`) }, "roster: KMS root"],
];
test.each(admissionCases)(
  "a %s that the contract does not allow fails only that check",
  async (_, admission, name) => {
    const failures = toCheckNames(await listFailures({}, { admission }));
    // The KMS's signature covers the app id.
    const also = name.endsWith("app id") ? ["roster: KMS root"] : [];
    expect(failures).toEqual([name, ...also]);
  },
);

/** A block of a chain that has continued since. */
const later = (number: bigint) => ({ number, hash: "0x", timestampMs: Number(number) * 2_000 });
const laterBlockAt = async (number: bigint) => (await chain.blockAt(number)) ?? later(number);

const policyCases: readonly (readonly [string, () => Partial<AttestationPolicy>, string])[] = [
  ["an unknown block", () => ({ blockAt: async () => null }), "freshness: block"],
  [
    "an unknown block, without --max-age",
    () => ({ blockAt: async () => null, maxAgeMs: null }),
    "freshness: block",
  ],
  [
    "an unknown block of a known member, with --max-age",
    () => ({ blockAt: async () => null, isRecheck: true }),
    "freshness: block",
  ],
  [
    "a block that later ones have replaced for too long",
    () => ({ maxAgeMs: 1_000, head: later(30n), blockAt: laterBlockAt }),
    "freshness: block",
  ],
  [
    "another compose hash than the caller names",
    () => ({ composeHashes: ["ab".repeat(32)] }),
    "measurements: compose hash, by caller",
  ],
  [
    "a TCB status that the caller does not accept",
    () => ({
      policy: { tcbStatusesAllowed: ["SWHardeningNeeded"], tcbGraceMs: 0, osMeasurements: [] },
    }),
    "chain of trust: TCB status",
  ],
  ["another chain", () => ({ cluster: { ...cluster, chainId: 1 } }), "roster: report data"],
  [
    "another contract",
    () => ({ cluster: { ...cluster, contract: `0x${"ab".repeat(20)}` } }),
    "roster: report data",
  ],
];
test.each(policyCases)("verification fails and names the check for %s", async (_, change, name) => {
  const failures = toCheckNames(await listFailures({}, change()));
  // If the signature covers something else, it cannot be verified either.
  const also = name === "roster: report data" ? ["roster: wallet signature"] : [];
  expect(failures).toEqual([name, ...also]);
});

test.for(["readAdmission", "blockAt"])(
  "a chain that fails at %s leaves a member unjudged, and hides no evidence against it",
  async (read) => {
    const change = { [read]: () => Promise.reject(unreachable("status 503")) };
    expect(judgeFindings((await judge({}, change)).findings)).toBe("unjudged");
    expect(judgeFindings((await judge({ nonce: "00".repeat(32) }, change)).findings)).toBe(
      "refused",
    );
  },
);

test.for([{ head: null }, { isRecheck: true, maxAgeMs: null }])(
  "a block that the verifier's endpoints lack does not fail a member with %j",
  async (change) => {
    expect(await listFailures({}, { ...change, blockAt: async () => null })).toEqual([]);
  },
);

test("a compose hash that the caller lists passes the check", async () => {
  const { composeHash } = simulator;
  const composeHashes = ["ab".repeat(32), composeHash];
  expect(await listFailures({}, { composeHashes })).toEqual([]);
});

test("OS images are compared with the caller's measurements", async () => {
  const image = {
    name: "mine",
    mrTd: "00".repeat(48),
    rtmr1: "00".repeat(48),
    rtmr2: "00".repeat(48),
  };
  const policy = { tcbStatusesAllowed: ["UpToDate"], tcbGraceMs: 0, osMeasurements: [image] };
  expect(toCheckNames(await listFailures({}, { policy }))).toEqual([
    "measurements: OS measurements",
  ]);
});

test("a boot of another contract does not pass by claiming that contract in its response", async () => {
  const elsewhere = { chainId: 1, contract: `0x${"c1".repeat(20)}` };
  const present = createPresenter({
    cluster: elsewhere,
    enclave,
    prove: createTestProver(enclave, chain, elsewhere),
    collateralFor: async () => collateral,
    grace: { chainMs: 3_600_000, collateralMs: 0 },
    ownCheckpoints: () => [],
  });
  const honest = await present(nonce);
  const failures = ["roster: report data", "roster: wallet signature"];
  expect(toCheckNames(await listFailures({ response: honest }))).toEqual(failures);
  // The host's proxy adds two members to the JSON. The schema accepts unknown members.
  const lying = attestationSchema.parse({ ...honest, ...elsewhere });
  expect(toCheckNames(await listFailures({ response: lying }))).toEqual(failures);
});

test("a response to another nonce fails the freshness check", async () => {
  const failures = await listFailures({ nonce: "5b".repeat(32) });
  expect(failures).toEqual([
    {
      group: "freshness",
      check: "nonce",
      result: "failed",
      expected: "5b".repeat(32),
      actual: nonce,
    },
  ]);
});

test("another member's response does not pass for this member", async () => {
  const failures = toCheckNames(await listFailures({ response: await attestation(other, chain) }));
  expect(failures).toEqual([
    "roster: instance id",
    "roster: wallet",
    "roster: report data",
    "roster: wallet signature",
  ]);
});

test("a boot key that differs from the quoted one fails", async () => {
  const failures = toCheckNames(
    await listFailures({ response: { ...response, bootKey: "ab".repeat(32) } }),
  );
  expect(failures).toEqual(["roster: report data", "roster: wallet signature"]);
});

test("another wallet's signature fails", async () => {
  const { signature } = await attestation(other, chain);
  const failures = toCheckNames(await listFailures({ response: { ...response, signature } }));
  expect(failures).toEqual(["roster: wallet signature"]);
});

test("another instance's key proof fails", async () => {
  const { keyProof } = await attestation(other, chain);
  const failures = toCheckNames(await listFailures({ response: { ...response, keyProof } }));
  expect(failures).toEqual(["roster: derived key", "roster: app key"]);
});

test("an event log whose replay does not match the quote fails", async () => {
  const log = JSON.parse(response.eventLog) as { event: string; event_payload: string }[];
  const changed = log.map((event) =>
    event.event === "key-provider" ? { ...event, event_payload: "00" } : event,
  );
  const failures = await listFailures({
    response: { ...response, eventLog: JSON.stringify(changed) },
  });
  expect(toCheckNames(failures)).toEqual(["measurements: event log, RTMR3"]);
});

test.each<readonly [string, (input: Attestation) => unknown]>([
  ["a field that is missing", ({ signature: _, ...rest }) => rest],
  ["a quote that is cut short", (input) => ({ ...input, quote: input.quote.slice(0, 1_000) })],
  ["an invalid event log", (input) => ({ ...input, eventLog: "{}" })],
])("%s fails the attestation check, and the other checks are skipped", async (_, change) => {
  const { findings, proof } = await judge({ response: change(response) });
  expect(proof).toBeNull();
  expect(findings.map(({ check, result }) => `${check}: ${result}`)).toEqual([
    "attestation: failed",
    "chain of trust: skipped",
    "compose hash: skipped",
    "nonce: skipped",
  ]);
});

test("the chain of trust fails, and the TCB status is skipped, without the simulator's root", async () => {
  const asked: unknown[] = [];
  const { findings } = await judge(
    {},
    {
      root: readRoot(Buffer.from(intelRoot)),
      collateralFor: async (pck) => {
        asked.push(pck);
        return collateral;
      },
    },
  );
  const notOk = findings.filter(({ result }) => result !== "ok");
  expect(notOk.map(({ check, result }) => `${check}: ${result}`)).toEqual([
    "chain of trust: failed",
    "TCB status: skipped",
    "TCB status by contract: skipped",
  ]);
  expect(notOk[0]?.expected).toMatch(/"Intel SGX Root CA" vouches for/);
  expect(notOk[0]?.actual).toMatch(/ends in "Simulated SGX Root CA"/);
  // No collateral is requested for platforms whose certificates have another root.
  expect(asked).toEqual([]);
});

test("collateral that is unavailable, or from another root, leaves the chain of trust unchecked", async () => {
  const without = await judge(
    {},
    {
      collateralFor: async () => {
        throw unverifiable("the node serves no collateral");
      },
    },
  );
  const broken = { ...collateral, tcbInfo: collateral.tcbInfo.replace("UpToDate", "OutOfDate") };
  for (const { findings } of [without, await judge({}, { collateralFor: async () => broken })]) {
    const notOk = findings.filter(({ result }) => result !== "ok");
    expect(notOk.map(({ check, result }) => `${check}: ${result}`)).toEqual([
      "collateral: failed",
      "chain of trust: skipped",
      "TCB status: skipped",
      "TCB status by contract: skipped",
    ]);
  }
});

test("a statement is attested only by a valid quote over it, and missing collateral disproves nothing", async () => {
  const { quote, eventLog } = await enclave.quote(createHash("sha256").update("mine").digest());
  const check = async (statement: string, { wallet, instanceId }: Enclave, change: Change = {}) =>
    requireAttested(
      statement,
      { member: { id: wallet.address, instanceId }, quote, eventLog },
      await createAttestationPolicy(chain, { root, collateral }, change),
    );
  await check("mine", enclave);
  await expect(check("another", enclave)).rejects.toThrow("attests a different statement");
  await expect(check("mine", other)).rejects.toThrow(DisprovedError);
  const offline = { collateralFor: () => Promise.reject(unverifiable("the service is down")) };
  await expect(check("mine", other, offline)).rejects.toThrow(DisprovedError);
  const undecided = check("mine", enclave, offline);
  await expect(undecided).rejects.toThrow("the service is down");
  await expect(undecided).rejects.not.toBeInstanceOf(DisprovedError);
});

test("an unexpected error while collateral is fetched gives no verdict", async () => {
  const error = new RangeError("a defect");
  await expect(judge({}, { collateralFor: () => Promise.reject(error) })).rejects.toBe(error);
});

test("collateral that cannot be parsed fails a member, and is not taken for an outage", async () => {
  const error = new QuoteError({ code: "quote.malformed", reason: "cut off" }, "cut off");
  const failures = await listFailures({}, { collateralFor: () => Promise.reject(error) });
  expect(failures.map(({ check, missing }) => [check, missing])).toEqual([
    ["collateral", undefined],
  ]);
});

test("collateral expiry is checked against the time that the caller gives", async () => {
  const nowMs = Date.now() + 31 * 86_400_000;
  expect(toCheckNames(await listFailures({}, { nowMs }))).toEqual(["chain of trust: collateral"]);
});

test("a platform that lacks security updates fails only the TCB status checks", async () => {
  await simulator.setFaults(["out-of-date"]);
  const served = parseCollateral(await attestation(enclave, chain, { simulator }));
  await simulator.setFaults([]);
  const admission = { tcbUpToDateRequired: true };
  const failures = await listFailures({}, { admission, collateralFor: async () => served });
  expect(toCheckNames(failures)).toEqual([
    "chain of trust: TCB status",
    "chain of trust: TCB status by contract",
  ]);
  expect(failures[0]).toMatchObject({ expected: "UpToDate", actual: "OutOfDate" });
});

test("a debuggable machine fails verification", async () => {
  const debuggable = await startSimulator({ instances: 1, faults: ["debug"] });
  try {
    const own = await openSimulatedEnclave(debuggable);
    const asked = toPresentedEvidence(own, await attestation(own, chain));
    expect(toCheckNames(await listFailures(asked))).toContain("chain of trust: debug attribute");
  } finally {
    await debuggable.stop();
  }
});
