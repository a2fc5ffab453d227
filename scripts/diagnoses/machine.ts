/** Checks what a node needs besides the chain: collateral for quotes, and a CVM's guest agent. */
import type { Config } from "../../node/src/config/config.ts";
import { probePccs } from "../../node/src/tee/collateral/pccs.ts";
import { createGuestAgent } from "../../node/src/tee/own/agent.ts";
import { get } from "../clusterAccess/request.ts";
import type { Address } from "../deploymentState/deployment.ts";
import { describeError } from "../lib/failure.ts";
import { type Diagnosis, doubtful, failure, healthy } from "./diagnosis.ts";

export async function checkPccs(
  { pccsUrl: url, pccsCertificate }: Pick<Config, "pccsUrl" | "pccsCertificate">,
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const base = url.replace(/\/+$/, "").replace(/\/(?:sgx|tdx)\/certification\/v4$/, "");
  const { status, peer } = await get(`${base}/tdx/certification/v4/qe/identity`, timeoutMs);
  if (peer !== null && !peer.isTrustedByCa && pccsCertificate === null) {
    const certificate = peer.certificate.raw.toString("base64");
    const remedy = `if the service is your own, set PCCS_CERTIFICATE to ${certificate}`;
    return [
      failure("PCCS", `the certificate of ${url} is not signed by a public authority`, remedy),
    ];
  }
  const remedy =
    "set PCCS_URL to another service; nodes keep using their collateral for COLLATERAL_GRACE_MS";
  if (status !== 200) return [doubtful("PCCS", `${url} responded with status ${status}`, remedy)];
  try {
    await probePccs({ url, certificate: pccsCertificate, timeoutMs });
    return [healthy("PCCS", `${url} serves collateral`)];
  } catch (error) {
    return [doubtful("PCCS", `${url} serves no collateral: ${describeError(error)}`, remedy)];
  }
}

export async function checkGuestAgent(
  endpoint: string | undefined,
  contract: Address,
): Promise<readonly Diagnosis[]> {
  const { appId, instanceId, composeHash } = await createGuestAgent(endpoint).info();
  const summary = `instance ${instanceId}, compose hash ${composeHash}`;
  if (`0x${appId}` === contract) return [healthy("guest agent", summary)];
  const remedy = `deploy the CVM with the app id ${contract.slice(2)}`;
  return [
    failure("guest agent", `it belongs to the app ${appId}, not to the contract's app`, remedy),
  ];
}
