/** The methods of `dstack.sock`, mounted at `/<name>`. */
import type { AgentVersion } from "../agentVersion.ts";
import { attest, emitEvent, getQuote } from "./attestation.ts";
import { gpuInfo, info, version } from "./information.ts";
import { getKey } from "./keys.ts";
import { findMethod, type Method, type MethodRow } from "./method.ts";
import { sign, verify } from "./signing.ts";
import { getTlsKey } from "./tls.ts";

const supportsSigning = (agent: AgentVersion): boolean => agent.supportsSigning;
const reportsVersion = (agent: AgentVersion): boolean => agent.reportsVersion;

const methods: ReadonlyMap<string, MethodRow> = new Map<string, MethodRow>([
  ["GetKey", { call: getKey }],
  ["GetTlsKey", { call: getTlsKey, makesQuote: true }],
  ["GetQuote", { call: getQuote, makesQuote: true }],
  ["Attest", { call: attest, makesQuote: true, isSupportedBy: supportsSigning }],
  ["EmitEvent", { call: emitEvent, isSupportedBy: ({ series }) => series === "0.5" }],
  ["GpuInfo", { call: gpuInfo, isSupportedBy: ({ series }) => series === "0.6" }],
  ["Info", { call: info, makesQuote: true }],
  ["Sign", { call: sign, isSupportedBy: supportsSigning }],
  ["Verify", { call: verify, isSupportedBy: supportsSigning }],
  ["Version", { call: version, isSupportedBy: reportsVersion }],
]);

/** @throws RefusedRequest Service not found */
export function guestMethod(name: string, agent: AgentVersion): Method {
  return findMethod(methods, name, agent);
}
