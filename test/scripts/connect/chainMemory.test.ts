import { expect, onTestFinished, test, vi } from "vitest";
import type { Admission } from "../../../node/src/runtime/attestation.ts";
import { createChainMemory } from "../../../scripts/connect/chainMemory.ts";
import { onChain } from "../verify/samples.ts";

const machine = { composeHash: "aa", deviceId: "bb", osImageHash: null };

function createContract(composeHashAllowed: boolean) {
  return {
    address: onChain.contract,
    endpoints: [],
    read: async () => onChain,
    blockAt: vi.fn(async () => onChain.block),
    readAdmission: vi.fn(async () => ({ composeHashAllowed }) as Admission),
  };
}

test("a known machine's admission is read again together with the view", async () => {
  const memory = createChainMemory();
  await memory.wrap(createContract(true)).readAdmission(machine);
  const revoked = createContract(false);
  const contract = memory.wrap(revoked);
  await contract.read();
  expect(revoked.readAdmission).toHaveBeenCalledOnce();
  expect(await contract.readAdmission(machine)).toEqual({ composeHashAllowed: false });
  expect(revoked.readAdmission).toHaveBeenCalledOnce();
});

test("a block is read again only if a proof names another hash for it", async () => {
  const [memory, contract] = [createChainMemory(), createContract(true)];
  const { number, hash } = onChain.block;
  for (const expected of [hash, hash, "0x01"])
    await memory.wrap(contract).blockAt(number, expected);
  expect(contract.blockAt).toHaveBeenCalledTimes(2);
});

test("an admission whose early read has failed is read again", async () => {
  const chain = createContract(true);
  const contract = createChainMemory().wrap(chain);
  await contract.readAdmission(machine);
  chain.readAdmission.mockRejectedValueOnce(new Error("status 503"));
  await contract.read();
  expect(await contract.readAdmission(machine)).toEqual({ composeHashAllowed: true });
});

test("all endpoints are asked at once after a slow read, but not after a quick one", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const memory = createChainMemory();
  for (const tookMs of [999, 1_000]) {
    const reading = memory.wrap(createContract(true)).read();
    vi.advanceTimersByTime(tookMs);
    await reading;
    expect(memory.getTurn?.() === undefined).toBe(tookMs === 1_000);
  }
});
