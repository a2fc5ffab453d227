/** A simulator with a PCCS, and a verifier that uses it. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { type Collateral, getCollateral, QuoteVerifier } from "@phala/dcap-qvl";
import { DstackClientV0 } from "@phala/dstack-sdk";
import type { CollateralFault } from "../../../simulator/src/faults.ts";
import type { SimulatorSettings } from "../../../simulator/src/simulator.ts";
import { freePort } from "../../support/processes.ts";
import { type RunningSimulator, startTestSimulator } from "../support.ts";

export type SimulatorWithPccs = RunningSimulator & { readonly pccs: string };

export async function startWithPccs(
  overrides: Partial<SimulatorSettings> = {},
): Promise<SimulatorWithPccs> {
  const port = await freePort();
  const pccs = { host: "127.0.0.1", port, isControlled: true };
  const simulator = await startTestSimulator({ pccs, ...overrides });
  return { ...simulator, pccs: `http://127.0.0.1:${port}` };
}

export async function fetchQuote(
  { socket }: RunningSimulator,
  reportData = "hello",
): Promise<Buffer> {
  return Buffer.from((await new DstackClientV0(socket).getQuote(reportData)).quote, "hex");
}

/** The root certificate that the simulator wrote for verifiers. */
export function readRootCertificate(simulator: RunningSimulator): Buffer {
  return new X509Certificate(readFileSync(simulator.identity.attestationRoot)).raw;
}

/** The status of a quote under the simulator's root, with the present collateral of its PCCS. */
export async function fetchQuoteStatus(
  simulator: SimulatorWithPccs,
  quote: Buffer,
): Promise<string> {
  return verifyQuote(
    readRootCertificate(simulator),
    quote,
    await getCollateral(simulator.pccs, quote),
  );
}

/** @throws Error with the library's message */
export function verifyQuote(root: Buffer, quote: Buffer, collateral: Collateral): string {
  const verifier = QuoteVerifier.newWithRootCa(root);
  return verifier.verify(quote, collateral, nowSeconds()).status;
}

export function nowSeconds(): number {
  return Math.floor(Date.now() / 1000);
}

export function setFaults(
  simulator: SimulatorWithPccs,
  faults: readonly CollateralFault[],
): Promise<Response> {
  return fetch(`${simulator.pccs}/faults`, { method: "POST", body: JSON.stringify(faults) });
}
