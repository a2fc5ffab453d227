import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { bootKey } from "../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../node/src/errors.ts";
import type {
  Admission,
  BootProof,
  ProveBoot,
  VerifyBoot,
} from "../../../node/src/runtime/attestation.ts";
import { createLogProver } from "../../../node/src/startup/logAccess.ts";
import { type Enclave, openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { createBootProver } from "../../../node/src/tee/own/proveBoot.ts";
import { parseQuote } from "../../../node/src/tee/quote/quote.ts";
import { statementChecks } from "../../../node/src/tee/statement.ts";
import { catchFault } from "../../support/faults.ts";
import { recordingLog } from "../../support/recorders.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";
import {
  cluster,
  createTestChain,
  createTestVerification,
  key,
  permissiveAdmission,
  tlsKey,
} from "./support.ts";

let simulator: Simulator;
let enclave: Enclave;
let other: Enclave;
let chain: ReturnType<typeof createTestChain>;
let nowMs: number;
let quotes: number;

beforeAll(async () => {
  simulator = await startSimulator({ instances: 2, pccs: true });
  const { log } = recordingLog();
  enclave = await openEnclave({ endpoint: simulator.sockets[0], log });
  other = await openEnclave({ endpoint: simulator.sockets[1], log });
});
afterAll(() => simulator.stop());
beforeEach(() => {
  chain = createTestChain(10, permissiveAdmission(simulator));
  nowMs = 0;
  quotes = 0;
});

function prover(of: Enclave = enclave, bound = cluster): ProveBoot {
  const { log } = recordingLog();
  const counted = {
    wallet: of.wallet,
    keyProof: of.keyProof,
    quote(reportData: Uint8Array) {
      quotes += 1;
      return of.quote(reportData);
    },
  };
  return createBootProver({
    enclave: counted,
    bootKey: key,
    tlsKey,
    cluster: bound,
    head: () => chain.head(),
    blockAt: (number) => chain.blockAt(number),
    log,
    nowMs: () => nowMs,
  });
}

function verifier(limits: { graceMs?: number; ageMsMax?: number } = {}): VerifyBoot {
  return createTestVerification(simulator, chain, enclave, { ...limits, clockMs: () => nowMs })
    .verify;
}

test("an attestation proof is accepted for the boot that made it", async () => {
  const proof = await prover()();

  const { address: wallet } = enclave.wallet;
  expect(proof).toMatchObject({ wallet, bootKey: key, tlsKey, blockNumber: "7" });
  await expect(verifier()(proof)).resolves.toEqual({
    composeHash: simulator.composeHash,
    appId: simulator.appId,
    instanceId: simulator.instanceIds[0],
    osImageHash: simulator.measurements.osImageHash,
    deviceId: simulator.deviceId,
    tcbStatus: "UpToDate",
    advisoryIds: [],
  });
});

test("a genuine quote is not accepted for another key, wallet, cluster or block", async () => {
  const proof = await prover()();
  const forged: Partial<BootProof>[] = [
    { bootKey: bootKey("b3".repeat(32)) },
    { tlsKey: "b3".repeat(32) },
    { wallet: other.wallet.address },
    { blockNumber: "6" },
    { blockHash: `0x${"0".repeat(64)}` },
  ];
  for (const change of forged) {
    const fault = await catchFault(verifier()({ ...proof, ...change }));
    expect(fault).toMatchObject({ code: "quote.reportDataMismatch" });
  }
  const elsewhere = await prover(enclave, { ...cluster, contract: `0x${"c1".repeat(20)}` })();
  const otherChain = await prover(enclave, { ...cluster, chainId: 1 })();
  for (const foreign of [elsewhere, otherChain]) {
    const fault = await catchFault(verifier()(foreign));
    expect(fault).toMatchObject({ code: "quote.reportDataMismatch" });
  }
});

test("the public quote that `logs` checks is not accepted as the proof of a boot", async () => {
  const proof = await createLogProver({
    environment: {},
    dstackEndpoint: simulator.sockets[0],
    files: { walletSecret: null, savedKeys: null },
    tlsKey,
  })();
  expect(proof.wallet).toBe(enclave.wallet.address);
  expect(await catchFault(verifier()(proof))).toMatchObject({ code: "quote.reportDataMismatch" });
});

test("a proof with another boot's quote is refused before its signer is recovered", async () => {
  const proof = await prover()();
  const stranger = { ...proof, bootKey: bootKey("b3".repeat(32)) };
  Object.defineProperty(stranger, "signature", { get: () => expect.unreachable("it was read") });
  const quote = parseQuote(Buffer.from(proof.quote, "hex"));
  const [first] = statementChecks({ quote, proof: stranger }, cluster);
  expect(first).toMatchObject({ name: "report data", ok: false });
});

test("a quote is refused without its wallet's own signature", async () => {
  const proof = await prover()();
  const { signature } = await prover(other)();

  const fault = await catchFault(verifier()({ ...proof, signature }));
  expect(fault).toMatchObject({ code: "quote.walletMismatch", expected: enclave.wallet.address });
});

test("a proof whose block is not on the chain is refused", async () => {
  const proof = await prover()();
  chain.reorganise(5);

  const fault = await catchFault(verifier()(proof));
  expect(fault).toMatchObject({ code: "quote.blockUnknown", blockNumber: "7" });
});

/** Verifies a proof for block 7 with endpoints whose newest block is 3, and without any witness. */
async function verifyAhead(lagMs: number, admission = permissiveAdmission(simulator)) {
  const { verify } = createTestVerification(simulator, createTestChain(4, admission), enclave, {
    progress: () => ({ height: 3n, lagMs }),
    witnesses: {
      areNeeded: () => false,
      confirmAdmission: () => Promise.reject(new Error("no witness")),
    },
  });
  return await verify(await prover()());
}

test("14.4 a future block is refused by a node whose chain is live", async () => {
  expect(await catchFault(verifyAhead(30_000))).toMatchObject({ code: "quote.blockUnknown" });
});

test("14.4 a node whose endpoints are behind accepts a later block for an hour, and then needs witnesses", async () => {
  await expect(verifyAhead(3_600_000)).resolves.toMatchObject({ tcbStatus: "UpToDate" });
  await expect(verifyAhead(3_600_001)).rejects.toThrow("no witness");
});

test("14.4 only a node whose endpoints are behind accepts a block of another branch", async () => {
  const proof = await prover()();
  const blockAt = async (number: bigint) => ({
    number,
    hash: `0x${"e".repeat(64)}`,
    timestampMs: 0,
  });
  const verifyWithLag = (lagMs: number) =>
    createTestVerification(simulator, { ...chain, blockAt }, enclave, {
      progress: () => ({ height: 9n, lagMs }),
    }).verify(proof);
  expect(await catchFault(verifyWithLag(30_000))).toMatchObject({ code: "quote.blockUnknown" });
  await expect(verifyWithLag(30_001)).resolves.toMatchObject({ tcbStatus: "UpToDate" });
});

test("14.4 a node whose endpoints are behind refuses an old block of another branch", async () => {
  const proof = await prover()();
  chain.reorganise(5);
  chain.extend(400);
  const progress = () => ({ height: 409n, lagMs: 31_000 });
  const { verify } = createTestVerification(simulator, chain, enclave, { progress });
  expect(await catchFault(verify(proof))).toMatchObject({ code: "quote.stale" });
});

test("14.5 the stated blocks and the node's own take turns while refusals go on", async () => {
  const head = await chain.head();
  const prove = createBootProver({
    ...chain,
    enclave,
    bootKey: key,
    tlsKey,
    cluster,
    log: recordingLog().log,
    nowMs: () => nowMs,
    progress: () => ({ height: 9n, lagMs: 40_000 }),
    fetchStatedBlocks: async () => [10n ** 12n, 29n].map((number) => ({ ...head, number })),
  });
  await prove();
  for (const blockNumber of ["1000000000000", "29", "7", "1000000000000"]) {
    const refused = await prove(true);
    await expect.poll(() => prove()).not.toBe(refused);
    expect(await prove()).toMatchObject({ blockNumber });
    nowMs += 30_000;
  }
});

test("an allow-list from endpoints that are behind keeps a later boot out, but is no verdict on it", async () => {
  const admission = { ...permissiveAdmission(simulator), composeHashAllowed: false };
  expect(await catchFault(verifyAhead(60_000, admission))).toMatchObject({
    code: "quote.unverifiable",
  });
});

test("a proof is stale once the chain has advanced past its block by more than the allowed age", async () => {
  const proof = await prover()();
  // From block 10 on a boot would have named block 8.
  chain.extend(301);
  await expect(verifier()(proof)).resolves.toMatchObject({ tcbStatus: "UpToDate" });

  chain.extend(1);
  expect(await catchFault(verifier()(proof))).toEqual({
    code: "quote.stale",
    ageMs: 602_000,
    ageMsMax: 600_000,
  });
});

test("a proof made just now is fresh, however old the blocks are", async () => {
  const hourMs = 3_600_000;
  const mineAt = (hour: number) => {
    chain.extend(1);
    chain.stamp(hour * hourMs);
  };
  mineAt(5);
  const proof = await prover()();
  expect(proof.blockNumber).toBe("8");
  await expect(verifier()(proof)).resolves.toMatchObject({ tcbStatus: "UpToDate" });
  // Now a boot would name the next block. An hour later, this proof has had the time to be replaced.
  mineAt(6);
  await expect(verifier()(proof)).resolves.toMatchObject({ tcbStatus: "UpToDate" });
  mineAt(7);
  expect(await catchFault(verifier()(proof))).toMatchObject({ code: "quote.stale", ageMs: hourMs });
  await expect(verifier()(await prover()())).resolves.toMatchObject({ tcbStatus: "UpToDate" });
});

test("a proof ages by the verifier's own clock when no more blocks are mined", async () => {
  const proof = await prover()();
  const verify = verifier();
  chain.extend(3);
  await verify(proof);
  nowMs = 600_000;
  await expect(verify(proof)).resolves.toMatchObject({ tcbStatus: "UpToDate" });
  nowMs = 600_001;
  expect(await catchFault(verify(proof))).toEqual({
    code: "quote.stale",
    ageMs: 600_001,
    ageMsMax: 600_000,
  });
  await expect(verify(await prover()())).resolves.toMatchObject({ tcbStatus: "UpToDate" });
});

test("a proof is accepted during the grace period while the chain is unreachable", async () => {
  const proof = await prover()();
  const verify = verifier({ graceMs: 60_000 });
  await verify(proof);
  chain.state.away = true;

  nowMs = 60_000;
  await expect(verify(proof)).resolves.toMatchObject({ tcbStatus: "UpToDate" });
  nowMs = 60_001;
  expect(await catchFault(verify(proof))).toMatchObject({ code: "chain.unreachable" });
});

test("14.4 a boot that the members confirm is judged without the chain, by the confirmed admission", async () => {
  const proof = await prover()();
  chain.state.away = true;
  const verifyBy = (admission: Admission) => {
    const witnesses = { areNeeded: () => true, confirmAdmission: async () => admission };
    return createTestVerification(simulator, chain, enclave, { witnesses }).verify(proof);
  };
  const allowed = permissiveAdmission(simulator);
  await expect(verifyBy(allowed)).resolves.toMatchObject({ tcbStatus: "UpToDate" });
  const fault = await catchFault(verifyBy({ ...allowed, composeHashAllowed: false }));
  expect(fault).toMatchObject({ code: "quote.rejected", check: "compose hash" });
});

test("a pruned block does not count as an unreachable chain", async () => {
  const old = await prover()();
  chain.extend(1_000);
  const { blockAt } = chain;
  // Endpoints that keep only the newer blocks respond like this.
  chain.blockAt = async (number) => {
    if (number > 100n) return await blockAt(number);
    throw new ClusterError({ code: "chain.unreachable" }, "pruned history unavailable");
  };
  const verify = verifier({ graceMs: 3_600_000, ageMsMax: 1_000 });
  await expect(verify(await prover()())).resolves.toBeDefined();
  await expect(verify(old)).rejects.toThrow("pruned history unavailable");
});

test("a verifier that has never reached the chain accepts no proof while the chain is unreachable", async () => {
  const proof = await prover()();
  chain.state.away = true;
  expect(await catchFault(verifier()(proof))).toMatchObject({ code: "chain.unreachable" });
});

test("garbage in any field makes a proof malformed", async () => {
  const proof = await prover()();
  const garbage: unknown[] = ["", "0x", "zz", "-1", "1e9", "0x1", 7, null, [], {}, "f".repeat(99)];
  for (const field of Object.keys(proof).filter((name) => name !== "eventLog")) {
    for (const value of garbage) {
      const broken = { ...proof, [field]: value } as BootProof;
      expect(await catchFault(verifier()(broken))).toMatchObject({ code: "quote.malformed" });
    }
  }
});

test("one quote is reused for all peers, and concurrent calls share it", async () => {
  const prove = prover();
  const [first, second] = await Promise.all([prove(), prove()]);
  nowMs = 299_999;
  const third = await prove();

  expect(second).toBe(first);
  expect(third).toBe(first);
  expect(quotes).toBe(1);
});

test("a proof is renewed when it is five minutes old", async () => {
  const prove = prover();
  const first = await prove();
  chain.extend(100);
  nowMs = 300_000;
  const second = await prove();

  expect(second.blockNumber).toBe("107");
  expect(second.quote).not.toBe(first.quote);
});

test("a proof that a peer refused is renewed immediately, but not again for every refusal", async () => {
  const prove = prover();
  const first = await prove();
  nowMs = 1;
  // Nobody waits for the new proof, least of all a node that dials.
  expect(await prove(true)).toBe(first);
  const present = () => prove(true);
  await expect.poll(present).not.toBe(first);
  const second = await present();
  nowMs = 30_000;
  expect(await present()).toBe(second);
  expect(quotes).toBe(2);
  nowMs = 30_001;
  await expect.poll(present).not.toBe(second);
  expect(quotes).toBe(3);
});

test("the last proof is returned while the chain is unreachable, however old it is", async () => {
  const prove = prover();
  const first = await prove();
  chain.state.away = true;
  nowMs = 3_600_000;
  expect(await prove()).toBe(first);
});

test("14.5 a proof that is made while the chain is unreachable names the block that the members have read", async () => {
  const block = await chain.head();
  chain.state.away = true;
  const { log } = recordingLog();
  const fetchStatedBlocks = async () => [block];
  const options = { ...chain, enclave, bootKey: key, tlsKey, cluster, log, fetchStatedBlocks };
  const proof = await createBootProver(options)();
  chain.state.away = false;
  expect(proof.blockHash).toBe(block.hash);
  await expect(verifier()(proof)).resolves.toMatchObject({ tcbStatus: "UpToDate" });
});

test("a proof that was made without the chain is replaced once, as soon as the chain returns", async () => {
  const block = await chain.head();
  chain.state.away = true;
  const prove = createBootProver({
    ...chain,
    enclave,
    bootKey: key,
    tlsKey,
    cluster,
    log: recordingLog().log,
    fetchStatedBlocks: async () => [block],
    progress: () => (chain.state.away ? null : { height: block.number + 1_000n, lagMs: 0 }),
  });
  expect(await prove()).toBe(await prove());
  chain.extend(1_000);
  chain.state.away = false;
  const renewed = await prove();
  expect(BigInt(renewed.blockNumber)).toBeGreaterThan(block.number);
  expect(await prove()).toBe(renewed);
});

test("the caller gets the reason if there is no proof and none can be made", async () => {
  chain.state.away = true;
  await expect(prover()()).rejects.toThrow("the chain is away");
});

test("a proof whose block was removed by a reorganisation is replaced in the background", async () => {
  const prove = prover();
  const first = await prove();
  chain.reorganise(5);
  nowMs = 60_000;
  expect(await prove()).toBe(first);
  const hash = async () => (await prove()).blockHash;
  await expect.poll(hash).toMatch(/^0xf/);
});
