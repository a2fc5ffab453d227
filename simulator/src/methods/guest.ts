/** The methods of `dstack.sock`, mounted at `/<name>`. */
import type { AgentVersion } from "../agentVersion.ts";
import { attest, emitEvent, getQuote } from "./attestation.ts";
import { info, version } from "./information.ts";
import { getKey } from "./keys.ts";
import { findMethod, type Method, type MethodRow } from "./method.ts";
import { sign, verify } from "./signing.ts";
import { getTlsKey } from "./tls.ts";

const supportsSigning = (agent: AgentVersion): boolean => agent.supportsSigning;
const reportsVersion = (agent: AgentVersion): boolean => agent.reportsVersion;

const methods: ReadonlyMap<string, MethodRow> = new Map<string, MethodRow>([
  ["GetKey", { call: getKey }],
  ["GetTlsKey", { call: getTlsKey }],
  ["GetQuote", { call: getQuote }],
  ["Attest", { call: attest, isSupportedBy: supportsSigning }],
  ["EmitEvent", { call: emitEvent }],
  ["Info", { call: info }],
  ["Sign", { call: sign, isSupportedBy: supportsSigning }],
  ["Verify", { call: verify, isSupportedBy: supportsSigning }],
  ["Version", { call: version, isSupportedBy: reportsVersion }],
]);

/** @throws RefusedRequest Service not found */
export function guestMethod(name: string, agent: AgentVersion): Method {
  return findMethod(methods, name, agent);
}
