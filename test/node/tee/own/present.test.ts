import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import type { SignedCheckpoint } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";

import type { Collateral } from "../../../../node/src/tee/collateral/collateral.ts";
import { type Enclave, openEnclave } from "../../../../node/src/tee/own/enclave.ts";
import { createPresenter } from "../../../../node/src/tee/own/present.ts";
import type { Model } from "../../../../node/src/tee/quote/pck.ts";
import { parseQuote, unverifiable } from "../../../../node/src/tee/quote/quote.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { type Simulator, startSimulator } from "../../../support/simulator.ts";
import {
  cluster,
  createTestChain,
  createTestProver,
  key,
  permissiveAdmission,
  tlsKey,
} from "../support.ts";

const collateral = { marker: "of that model" } as unknown as Collateral;
const checkpoints = [{ checkpoint: { index: 7 } }] as unknown as readonly SignedCheckpoint[];
const nonce = "5a".repeat(32);

let simulator: Simulator;
let enclave: Enclave;

beforeAll(async () => {
  simulator = await startSimulator({ instances: 1 });
  const { log } = recordingLog();
  enclave = await openEnclave({ endpoint: simulator.sockets[0], log });
});
afterAll(() => simulator.stop());

const collateralFor = vi.fn<(model: Model) => Promise<Collateral>>();
beforeEach(() => {
  collateralFor.mockReset().mockResolvedValue(collateral);
});

function presenter(
  prove = createTestProver(enclave, createTestChain(10, permissiveAdmission(simulator))),
) {
  const present = createPresenter({
    cluster,
    enclave,
    prove,
    collateralFor,
    grace: { chainMs: 3_600_000, collateralMs: 0 },
    ownCheckpoints: () => checkpoints,
  });
  return { prove, present };
}

/** The report data in the quote itself, as hex. */
function readReportData(quote: string): string {
  return parseQuote(Buffer.from(quote, "hex")).reportData;
}

test("/attestation without a nonce returns the proof that peers get, and the preimage of its report data", async () => {
  const { prove, present } = presenter();
  const attestation = await present(null);
  const proof = await prove();
  expect(attestation).toMatchObject({ ...proof, collateral, checkpoints });
  expect(attestation.reportData).toBe(readReportData(attestation.quote));
  expect(attestation.reportData.slice(64)).toBe("00".repeat(32));
  const keys = { wallet: enclave.wallet.address, bootKey: key, tlsKey };
  expect(attestation.preimage).toMatchObject({ ...cluster, ...keys, blockNumber: "7" });
});

test("a nonce is placed in the second half of a fresh quote's report data, and does not appear in later quotes", async () => {
  const { present } = presenter();
  const before = await present(null);
  const attestation = await present(nonce);
  expect(attestation.quote).not.toBe(before.quote);
  expect(attestation.reportData).toBe(readReportData(attestation.quote));
  expect(attestation.reportData).toBe(before.reportData.slice(0, 64) + nonce);
  expect((await present(null)).reportData).toBe(before.reportData);
});

test("collateral is requested for the platform model in the quote", async () => {
  await presenter().present(null);
  expect(collateralFor).toHaveBeenCalledOnce();
  expect(collateralFor.mock.calls[0]?.[0]).toMatchObject({ fmspc: expect.any(String) });
});

test("the quote is returned even without collateral", async () => {
  collateralFor.mockRejectedValue(unverifiable("the PCCS is away"));
  expect(await presenter().present(null)).toMatchObject({ collateral: null, checkpoints });
});

test("an unexpected error is not treated as missing collateral", async () => {
  collateralFor.mockRejectedValue(new TypeError("no such thing"));
  await expect(presenter().present(null)).rejects.toThrow("no such thing");
});

test("a new quote does not wait for RPC endpoints that hang", async () => {
  const prove = vi.fn(presenter().prove);
  const { present } = presenter(prove);
  await present(null);
  prove.mockReturnValue(new Promise(() => undefined));
  expect(readReportData((await present(nonce)).quote)).toContain(nonce);
});
