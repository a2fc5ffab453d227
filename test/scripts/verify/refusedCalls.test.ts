/** The commands that run on a schedule, through a free plan whose provider fails single calls. */
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { expect, onTestFinished, test, vi } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { factory } from "../../../scripts/contracts/factory.ts";
import { deployDevelopmentKms } from "../../../scripts/contracts/kms.ts";
import { timelockCreation } from "../../../scripts/contracts/plainTimelock.ts";
import { timelockControllerAbi } from "../../../scripts/contracts/timelockController.ts";
import { defaultOsImages } from "../../../scripts/deploy/chooseDeployment.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import { readDeployment } from "../../../scripts/deploymentState/deployment.ts";
import type { Diagnosis } from "../../../scripts/diagnoses/diagnosis.ts";
import { main as doctor } from "../../../scripts/doctor/main.ts";
import {
  errorResponse,
  lateProofs,
  passingFailures,
  withinPlan,
} from "../../../scripts/local/network/providers.ts";
import type { Gate } from "../../../scripts/local/network/rpcProxy.ts";
import { main as verify } from "../../../scripts/verify/main.ts";
import { computeBatchId, toBatch, zeroWord } from "../../../scripts/verify/timelock/operationId.ts";
import { startWithPccs } from "../../simulator/pccs/support.ts";
import { startAnvil } from "../../support/anvil.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { blocksOutOfReach } from "../../support/freeProvider.ts";
import { runInProcess } from "../../support/inProcess.ts";
import { transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";
import { startRpcProxy } from "../../support/rpcProxy.ts";

// Hundreds of runs would each wait before a retry.
vi.mock("node:timers/promises", async (importOriginal) => {
  const timers = await importOriginal<typeof import("node:timers/promises")>();
  const setTimeout: typeof timers.setTimeout = (_, value, options) =>
    timers.setTimeout(1, value, options);
  return { ...timers, setTimeout };
});

const owner = "0x70997970c51812dc3a010c7d01b50e0d17dc79c8";
const timeout = ["--timeout", `${patienceMs / 1_000}`];
const failures = Object.entries(passingFailures);
const passOn: Gate = (_, forward) => forward();
const testMs = 10 * patienceMs;

/** The owner is a timelock whose creation no search for events reaches. One operation is pending. */
async function deployBehindProvider() {
  const [anvil, { pccs }] = await Promise.all([startAnvil(), startWithPccs()]);
  onTestFinished(() => anvil.stop());
  const provider = await startRpcProxy(anvil.url);
  onTestFinished(provider.stop);
  const folder = temporaryFolder();
  const dir = join(folder, "deployment");
  const files = ["--dir", dir, "--record", await recordPlaceholderRelease(folder, "1.0.0")];
  const kms = await deployDevelopmentKms(
    createRpcEndpoint(anvil.url, 0, patienceMs),
    defaultOsImages,
  );
  const signer = ["--rpc", anvil.url, "--unlocked", owner, "--yes"];
  await runInProcess([
    ...["deploy", ...files, ...signer, "--release", "1.0.0", "--kms", kms],
    ...["--any-device", "--no-gateway", `RPC_URLS=${provider.url}`, `PCCS_URL=${pccs}`],
  ]);
  const contract = (await readDeployment(dir))?.contract ?? "0x";
  const timelock = timelockCreation(contract, { multisig: owner, delaySeconds: 172_800 });
  await anvil.rpc("anvil_autoImpersonateAccount", [true]);
  await anvil.rpc("anvil_setBalance", [timelock.address, "0xffffffffffffffff"]);
  const offer = AbiFunction.encodeData(membershipAbi, "transferOwnership", [timelock.address]);
  const accept = AbiFunction.encodeData(membershipAbi, "acceptOwnership");
  const calls = [{ to: contract, data: offer, value: 0n }];
  const batch = [...toBatch(calls, zeroWord), 172_800n] as const;
  const schedule = AbiFunction.encodeData(timelockControllerAbi, "scheduleBatch", batch);
  await transact(anvil, { from: owner, to: factory, data: timelock.data });
  await transact(anvil, { from: owner, to: contract, data: offer });
  await transact(anvil, { from: timelock.address, to: contract, data: accept });
  await anvil.rpc("anvil_mine", [`0x${blocksOutOfReach.toString(16)}`]);
  await transact(anvil, { from: owner, to: timelock.address, data: schedule });
  await anvil.rpc("anvil_mine", ["0x46"]);

  const setupCalls = provider.calls.length;
  const head = Number(await anvil.rpc("eth_blockNumber"));
  const readHead = async () => head;
  const plan = withinPlan({ callsPerSecond: 1_000_000, logBlocksMax: 10 }, readHead);
  // The chain stands still, so the many runs can share its responses.
  const responses = new Map<string, string>();
  function useGate(gate: Gate): void {
    provider.tamper(async (call, forward) => {
      const key = JSON.stringify(call);
      async function respond(): Promise<string> {
        if (!responses.has(key)) responses.set(key, String(await plan(call, forward)));
        return responses.get(key) ?? "";
      }
      return await gate(call, respond);
    });
  }
  const alarm = ["--min-delay", "2d", "--acknowledge", computeBatchId(calls, zeroWord)];
  return {
    listCalls: () => provider.calls.slice(setupCalls),
    readHead,
    async runVerify(gate: Gate) {
      useGate(gate);
      return await verify([contract, "--rpc", provider.url, "--pccs", pccs, ...alarm, ...timeout]);
    },
    async runDoctor(gate: Gate) {
      useGate(gate);
      return (await doctor([...files, ...timeout])).document as readonly Diagnosis[];
    },
  };
}

function failCall(position: number, failure: Gate): Gate {
  let count = 0;
  return (call, forward) => (count++ === position ? failure : passOn)(call, forward);
}

test(
  "verify --min-delay reports the same whichever single call fails, and however it fails",
  async () => {
    const { listCalls, runVerify } = await deployBehindProvider();
    const { document } = await runVerify(passOn);
    const calls = listCalls();
    expect(document).toMatchObject({
      minDelay: { failures: [] },
      pendingOperations: { isComplete: true, operations: [{ calls: { length: 1 } }] },
    });
    for (const [position, { method }] of calls.entries()) {
      // Calls of one method take the same path, so only the first meets each kind of failure.
      const isFirst = calls.findIndex((call) => call.method === method) === position;
      const kinds = failures.filter((_, kind) => isFirst || kind === position % failures.length);
      for (const [name, failure] of kinds) {
        const result = await runVerify(failCall(position, failure));
        expect(result.document, `${name} at call ${position}, ${method}`).toEqual(document);
      }
    }
  },
  testMs,
);

test(
  "doctor gives each check the same result whichever single call fails",
  async () => {
    const { listCalls, runDoctor } = await deployBehindProvider();
    const listResults = async (gate: Gate) =>
      (await runDoctor(gate)).map(({ check, result, remedy }) => ({ check, result, remedy }));
    const expected = await listResults(passOn);
    expect(expected.map(({ check }) => check)).toContain("timelock");
    for (const [position, { method }] of listCalls().entries()) {
      const [name, failure] = failures[position % failures.length] ?? ["", passOn];
      const results = await listResults(failCall(position, failure));
      expect(results, `${name} at call ${position}, ${method}`).toEqual(expected);
    }
  },
  testMs,
);

test(
  "proofs that lag ring no alarm, and a lasting refusal is reported in the provider's words",
  async () => {
    const { readHead, runVerify, runDoctor } = await deployBehindProvider();
    expect((await runVerify(lateProofs(20, readHead))).document).toMatchObject({
      minDelay: { failures: [] },
      pendingOperations: { operations: { length: 1 } },
    });

    const refuseOwner: Gate = async (call, forward) =>
      JSON.stringify(call).includes(AbiFunction.getSelector("function getMinDelay()"))
        ? errorResponse(-32_000, "upstream is offline")
        : await forward();
    for (const [gate, words] of [
      [lateProofs(500, readHead), "no state found for block number"],
      [refuseOwner, "upstream is offline"],
    ] as const) {
      const { document, text } = await runVerify(gate);
      expect(document).toMatchObject({
        minDelay: { failures: ["the list of pending operations may be incomplete"] },
      });
      expect(text).toContain(words);
      expect(JSON.stringify(await runDoctor(gate))).toContain(words);
    }
  },
  testMs,
);
