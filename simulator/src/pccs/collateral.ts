/**
 * The responses of a provisioning certificate caching service (PCCS) about the devices of one seed.
 *
 * @see Intel SGX and TDX Provisioning Certification Service API, version 4. `rootcacrl` exists only in Intel's
 * reference PCCS.
 */
import "reflect-metadata";
import { bytesToHex } from "@noble/hashes/utils.js";
import { PemConverter } from "@peculiar/x509";
import type { CollateralFault } from "../faults.ts";
import { fmspc } from "../pki/device.ts";
import { fullValidityPeriod, issueCertificate, issueRevocationList } from "../pki/issue.ts";
import type { Party } from "../pki/party.ts";
import type { Pki } from "../pki/pki.ts";
import { enclaveIdentity, signedBody, tcbInfo, validityAt } from "./documents.ts";
import { defaultModel, type IntelModel } from "./intelLevels.ts";

export type Reply = {
  readonly status: number;
  readonly contentType: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | string;
};

export type CollateralRequest = {
  readonly path: string;
  readonly query: URLSearchParams;
  readonly faults: readonly CollateralFault[];
  readonly now: Date;
};

export type CollateralHandler = (request: CollateralRequest) => Promise<Reply>;

type CollateralSource = {
  readonly pki: Pki;
  readonly tcbModel: IntelModel;
  readonly getIssuerChains: () => Promise<IssuerChains>;
};
/** PEM certificate chains, each with the issuer first and the root last. */
type IssuerChains = Readonly<Record<"tcbSigner" | "platform" | "processor", string>>;
type Route = (source: CollateralSource, request: CollateralRequest) => Promise<Reply>;

const routes: ReadonlyMap<string, Route> = new Map<string, Route>([
  ["/sgx/certification/v4/pckcrl", pckRevocationList],
  ["/sgx/certification/v4/rootcacrl", rootRevocationList],
  ["/tdx/certification/v4/tcb", serveTcbInfo],
  ["/tdx/certification/v4/qe/identity", serveEnclaveIdentity],
]);

/**
 * Issues certificates at the first request, so that start-up does not wait for them.
 *
 * @param tcbModel the real model whose TCB levels apply to the simulated devices
 */
export function createCollateralHandler(
  pki: Pki,
  tcbModel: IntelModel = defaultModel,
): CollateralHandler {
  let cachedChains: Promise<IssuerChains> | null = null;
  const chains = (): Promise<IssuerChains> => {
    cachedChains ??= issuerChains(pki);
    return cachedChains;
  };
  return async (request) => {
    const { faults, path } = request;
    if (faults.includes("unavailable")) return refusal(503, "unavailable");
    if (faults.includes("not-found")) return refusal(404, "not found");
    if (isEarly(request) && faults.includes("early-not-found")) return refusal(404, "not found");
    const route = routes.get(path);
    return route === undefined
      ? refusal(404, "not found")
      : route({ pki, tcbModel, getIssuerChains: chains }, request);
  };
}

/** As in Intel's reference PCCS, `tcbEvaluationDataNumber` is ignored. */
function isEarly({ query, faults }: CollateralRequest): boolean {
  return query.get("update")?.toLowerCase() === "early" && !faults.includes("early-ignored");
}

/** An error reply with a status and a reason. Clients check only the status. */
export function refusal(status: number, reason: string): Reply {
  return { status, contentType: "text/plain", headers: {}, body: `${reason}\n` };
}

async function pckRevocationList(
  { pki, getIssuerChains: chains }: CollateralSource,
  request: CollateralRequest,
): Promise<Reply> {
  const { query, faults } = request;
  const [ca, encoding] = [query.get("ca"), query.get("encoding") ?? "pem"];
  if (ca !== "platform" && ca !== "processor") {
    return refusal(400, `invalid ca: expected platform or processor, got ${ca}`);
  }
  if (encoding !== "der" && encoding !== "pem") {
    return refusal(400, `invalid encoding: expected der or pem, got ${encoding}`);
  }
  const { platformAuthority, processorAuthority } = pki.authorities;
  const isRevoked = ca === "platform" && faults.includes("pck-revoked");
  const issuer = ca === "platform" ? platformAuthority : processorAuthority;
  const list = await revocationList(issuer, isRevoked ? [pki.pckHolder] : [], request);
  const headers = { "SGX-PCK-CRL-Issuer-Chain": encodeURIComponent((await chains())[ca]) };
  return encoding === "der"
    ? { status: 200, contentType: "application/pkix-crl", headers, body: list }
    : { status: 200, contentType: "application/x-pem-file", headers, body: crlPem(list) };
}

async function rootRevocationList(
  { pki }: CollateralSource,
  request: CollateralRequest,
): Promise<Reply> {
  const list = await revocationList(pki.authorities.root, [], request);
  return { status: 200, contentType: "text/plain", headers: {}, body: bytesToHex(list) };
}

async function serveTcbInfo(
  { pki, tcbModel, getIssuerChains: chains }: CollateralSource,
  request: CollateralRequest,
): Promise<Reply> {
  const { query, faults, now } = request;
  const requested = (query.get("fmspc") ?? "").toLowerCase();
  if (!/^[0-9a-f]{12}$/.test(requested)) {
    return refusal(400, `invalid fmspc: expected 12 hex digits, got ${requested}`);
  }
  if (requested !== bytesToHex(fmspc)) return refusal(404, `no model ${requested}`);
  const document = tcbInfo(validityAt(now, faults), faults, tcbModel, isEarly(request));
  return jsonReply(signedBody("tcbInfo", document, pki.authorities), {
    "TCB-Info-Issuer-Chain": encodeURIComponent((await chains()).tcbSigner),
  });
}

async function serveEnclaveIdentity(
  { pki, getIssuerChains: chains }: CollateralSource,
  request: CollateralRequest,
): Promise<Reply> {
  const document = enclaveIdentity(validityAt(request.now, request.faults));
  return jsonReply(signedBody("enclaveIdentity", document, pki.authorities), {
    "SGX-Enclave-Identity-Issuer-Chain": encodeURIComponent((await chains()).tcbSigner),
  });
}

/** The revocation list has the same bytes at any time, unless the `expired-collateral` fault is on. */
function revocationList(
  issuer: Party,
  revoked: readonly Party[],
  { faults, now }: CollateralRequest,
): Promise<Uint8Array> {
  const { issueDate, nextUpdate } = validityAt(now, faults);
  const period = faults.includes("expired-collateral")
    ? { thisUpdate: issueDate, nextUpdate }
    : fullValidityPeriod;
  return issueRevocationList(issuer, {
    ...period,
    number: 1 + revoked.length,
    revoked: revoked.map(({ serialNumber }) => serialNumber),
  });
}

async function issuerChains(pki: Pki): Promise<IssuerChains> {
  const { root, platformAuthority, processorAuthority, tcbSigner } = pki.authorities;
  const [platform, processor, signer] = await Promise.all([
    issueCertificate(root, platformAuthority, { pathLength: 0 }),
    issueCertificate(root, processorAuthority, { pathLength: 0 }),
    issueCertificate(root, tcbSigner, { pathLength: null }),
  ]);
  return {
    platform: platform.pem + pki.root.pem,
    processor: processor.pem + pki.root.pem,
    tcbSigner: signer.pem + pki.root.pem,
  };
}

function jsonReply(body: string, headers: Reply["headers"]): Reply {
  return { status: 200, contentType: "application/json", headers, body };
}

function crlPem(der: Uint8Array): string {
  return `${PemConverter.encode(Uint8Array.from(der), "X509 CRL")}\n`;
}
