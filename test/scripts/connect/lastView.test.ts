import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { wrongContract } from "../../../node/src/chain/contract/version.ts";
import { ChainError, unreachable } from "../../../node/src/chain/errors.ts";
import type { Admission } from "../../../node/src/runtime/attestation.ts";
import { createLastView } from "../../../scripts/connect/lastView.ts";
import type { ClusterOnChain } from "../../../scripts/verify/contract.ts";

const graceMs = 3 * 86_400_000;
const machine = { composeHash: "c1", deviceId: "d1", osImageHash: null };

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["Date", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
});

/** A contract that has been read once. */
async function readOnce() {
  const chain = { failure: null as Error | null, composeHashAllowed: true };
  const reports: string[] = [];
  const respond = async <Value>(value: object) => {
    if (chain.failure !== null) throw chain.failure;
    return value as Value;
  };
  const contract = createLastView(
    (message) => reports.push(message),
    () => graceMs,
  ).wrap({
    address: "0x5f",
    endpoints: [],
    read: () => respond<ClusterOnChain>({ chainId: 1 }),
    blockAt: async () => null,
    readAdmission: () => respond<Admission>({ composeHashAllowed: chain.composeHashAllowed }),
  });
  expect(await contract.read()).toEqual({ chainId: 1 });
  await contract.readAdmission(machine);
  return { chain, contract, reports };
}

test("the last view serves for the grace period, however often it is used", async () => {
  const { chain, contract, reports } = await readOnce();
  chain.failure = unreachable("status 503");
  for (const _ of [1, 2]) {
    vi.advanceTimersByTime(graceMs / 2);
    expect(await contract.read()).toEqual({ chainId: 1, isLastView: true });
    expect(await contract.readAdmission(machine)).toEqual({ composeHashAllowed: true });
  }
  vi.advanceTimersByTime(1);
  await expect(contract.read()).rejects.toThrow("status 503");
  await expect(contract.readAdmission(machine)).rejects.toThrow("status 503");
  chain.failure = null;
  expect(await contract.read()).toEqual({ chainId: 1 });
  expect(reports).toEqual([
    expect.stringContaining("up to 2160 minutes"),
    "The chain can be read again.",
  ]);
});

test("turning the date back does not prolong the last view", async () => {
  const { chain, contract } = await readOnce();
  chain.failure = unreachable("status 503");
  vi.advanceTimersByTime(graceMs + 1);
  vi.setSystemTime(0);
  await expect(contract.read()).rejects.toThrow("status 503");
});

test("without the chain, a revoked compose hash stays revoked, and another machine is not admitted", async () => {
  const { chain, contract } = await readOnce();
  chain.composeHashAllowed = false;
  await contract.readAdmission(machine);
  chain.failure = unreachable("status 503");
  expect(await contract.readAdmission(machine)).toEqual({ composeHashAllowed: false });
  await expect(contract.readAdmission({ ...machine, deviceId: "d2" })).rejects.toThrow("503");
});

test("the last view does not hide that the contract is gone", async () => {
  const { chain, contract } = await readOnce();
  chain.failure = wrongContract("0x5f", "there is no code");
  await expect(contract.read()).rejects.toThrow("there is no code");
});

test("the last view also serves while the endpoints disagree", async () => {
  const { chain, contract } = await readOnce();
  chain.failure = new ChainError({ code: "chain.disputed", reason: "" }, "no quorum agrees");
  expect(await contract.read()).toEqual({ chainId: 1, isLastView: true });
});
