/** The methods of the legacy `tappd.sock`, mounted at `/prpc/<name>`. */
import { p256 } from "@noble/curves/nist.js";
import { sha256, sha384, sha512 } from "@noble/hashes/sha2.js";
import {
  keccak_256,
  keccak_384,
  keccak_512,
  sha3_256,
  sha3_384,
  sha3_512,
} from "@noble/hashes/sha3.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import type { AgentVersion } from "../agentVersion.ts";
import { issueLeaf } from "../certificate/leaf.ts";
import type { Fields } from "../http/fields.ts";
import type { Instance } from "../instance.ts";
import { deriveSecret } from "../keys/kdf.ts";
import { reportDataBytes } from "../quote/layout.ts";
import { RefusedRequest } from "../refusal.ts";
import { paddedReportData, quoteWithLog } from "./attestation.ts";
import { info, version } from "./information.ts";
import { getKey } from "./keys.ts";
import { findMethod, type Method, type MethodRow } from "./method.ts";
import { leafRequest, type TlsKeyResponse, toTlsKeyResponse } from "./tls.ts";

type Hash = (data: Uint8Array) => Uint8Array;
type TappdResponse = Readonly<Record<string, unknown>>;

const methods: ReadonlyMap<string, MethodRow> = new Map<string, MethodRow>([
  ["DeriveKey", { call: deriveKey, makesQuote: true }],
  ["DeriveK256Key", { call: deriveK256Key }],
  ["TdxQuote", { call: tdxQuote, makesQuote: true }],
  ["RawQuote", { call: rawQuote, makesQuote: true }],
  ["Info", { call: info, makesQuote: true }],
  ["Version", { call: version, isSupportedBy: (agent: AgentVersion) => agent.reportsVersion }],
]);

const hashes: ReadonlyMap<string, Hash> = new Map<string, Hash>([
  ["sha256", sha256],
  ["sha384", sha384],
  ["sha512", sha512],
  ["sha3-256", sha3_256],
  ["sha3-384", sha3_384],
  ["sha3-512", sha3_512],
  ["keccak256", keccak_256],
  ["keccak384", keccak_384],
  ["keccak512", keccak_512],
]);
const defaultHash = "sha512";
const defaultPrefix = "app-data";

/**
 * @param name may start with `Tappd.`, once or more
 * @throws RefusedRequest Service not found
 */
export function tappdMethod(name: string, agent: AgentVersion): Method {
  return findMethod(methods, name.replace(/^(?:Tappd\.)+/, ""), agent);
}

/** DeriveKey: uses the 32-byte secret of a path as a P-256 key, unless the caller requests a random key. */
async function deriveKey(instance: Instance, fields: Fields): Promise<TlsKeyResponse> {
  const { keys, authority } = instance.app;
  const secret = fields.flag("random_seed")
    ? p256.utils.randomSecretKey()
    : deriveSecret(keys.appKey, utf8ToBytes(fields.text("path")));
  return toTlsKeyResponse(await issueLeaf(authority, leafRequest(instance, fields, secret)));
}

function deriveK256Key(instance: Instance, fields: Fields): TappdResponse {
  const { key, signature_chain } = getKey(instance, fields);
  return { k256_key: key, k256_signature_chain: signature_chain };
}

/** TdxQuote: a quote over a hash of the caller's data and a prefix, or over 64 raw bytes. */
function tdxQuote(instance: Instance, fields: Fields): TappdResponse {
  const data = fields.bytes("report_data");
  const algorithm = fields.text("hash_algorithm") || defaultHash;
  if (algorithm === "raw") return rawQuoteOver(instance, data);
  const hash = hashes.get(algorithm);
  if (hash === undefined) throw new RefusedRequest("invalid hash algorithm");
  const prefix = fields.text("prefix") || defaultPrefix;
  const digest = hash(concatBytes(utf8ToBytes(`${prefix}:`), data));
  return {
    ...quoteWithLog(instance, paddedReportData(digest)),
    hash_algorithm: algorithm,
    // Agents of the 0.5 series return the default prefix even if they hashed another prefix.
    prefix: instance.app.settings.agentVersion.series === "0.5" ? defaultPrefix : prefix,
  };
}

function rawQuote(instance: Instance, fields: Fields): TappdResponse {
  return rawQuoteOver(instance, fields.bytes("report_data"));
}

function rawQuoteOver(instance: Instance, reportData: Uint8Array): TappdResponse {
  if (reportData.length !== reportDataBytes) throw new RefusedRequest("invalid content length");
  return { ...quoteWithLog(instance, reportData), hash_algorithm: "raw", prefix: "" };
}
