/**
 * Fetches collateral from a caching service (PCCS), or from Intel's own (PCS).
 *
 * The library that verifies quotes could do this too. But a node loads it only in the verifier's process, and it cannot
 * be given a PCCS's own certificate.
 *
 * @see Intel SGX and TDX Provisioning Certification Service API, version 4
 */
import { X509Certificate } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { checkServerIdentity, rootCertificates } from "node:tls";
import { z } from "zod";
import { getErrorMessage } from "../../errors.ts";
import { openRequest, type RequestOptions } from "../../lib/httpRequest.ts";
import { readResponseBody, waitForResponse } from "../../lib/httpResponse.ts";
import type { Certificate } from "../quote/certificates.ts";
import { type Der, readChildren, readDer } from "../quote/der.ts";
import type { Model } from "../quote/pck.ts";
import { type Collateral, collateralSchema } from "./collateral.ts";

type PccsResponse = {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
};

/** Fetches a path from the service. */
type FetchPath = (path: string) => Promise<PccsResponse>;

type PccsOptions = {
  readonly url: string;
  readonly certificate?: string | null;
  readonly timeoutMs: number;
};

const identityPath = "tdx/certification/v4/qe/identity";
const responseBytesMax = 1_048_576;
const tcbInfoResponse = z.object({ tcbInfo: z.looseObject({}), signature: z.string() });
const qeIdentityResponse = z.object({ enclaveIdentity: z.looseObject({}), signature: z.string() });

/**
 * Collateral is signed, but TLS still matters: whoever can impersonate the service can serve old collateral that is
 * still valid, from before a platform was found vulnerable. So a certificate that no public authority has signed is
 * accepted only if it is configured.
 *
 * @param options.url with or without the path of API version 4
 * @param options.certificate PEM: the service's self-signed certificate, whatever host it names, or the certificate of
 * its authority
 * @param options.timeoutMs for all requests together
 * @param options.root the root certificate, which has the URL of its revocation list in case the service does not serve
 * that list
 * @param options.update `early` has the levels that Intel will require later, and must not decide who is accepted
 * @throws Error with a message of one line; nothing in the responses is verified
 */
export async function fetchCollateral(
  { fmspc, authority }: Model,
  options: PccsOptions & { readonly root?: Certificate; readonly update?: "standard" | "early" },
): Promise<Collateral> {
  const { signal, fetchPath, get } = openPccs(options);
  const { update = "standard" } = options;
  const tcbPath = `tdx/certification/v4/tcb?fmspc=${fmspc.toUpperCase()}`;
  const [crl, tcb, identity] = await Promise.all([
    get(toCrlPath(authority)),
    get(update === "early" ? `${tcbPath}&update=early` : tcbPath),
    get(`${identityPath}?update=${update}`),
  ]);
  const tcbInfo = tcbInfoResponse.parse(parseJsonBody(tcb));
  const qeIdentity = qeIdentityResponse.parse(parseJsonBody(identity));
  return collateralSchema.parse({
    // The signature covers only this field's JSON text, which has no spaces and only one form for each number.
    tcbInfo: JSON.stringify(tcbInfo.tcbInfo),
    tcbInfoSignature: tcbInfo.signature.toLowerCase(),
    tcbInfoIssuerChain: requireHeader(tcb, "tcb-info-issuer-chain", "sgx-tcb-info-issuer-chain"),
    qeIdentity: JSON.stringify(qeIdentity.enclaveIdentity),
    qeIdentitySignature: qeIdentity.signature.toLowerCase(),
    qeIdentityIssuerChain: requireHeader(identity, "sgx-enclave-identity-issuer-chain"),
    pckCrl: toHex(crl.body),
    pckCrlIssuerChain: requireHeader(crl, "sgx-pck-crl-issuer-chain"),
    rootCaCrl: toHex(await fetchRootCrl(fetchPath, options.root, signal)),
  });
}

/**
 * Fetches the parts of the collateral that need no machine's quote.
 *
 * @throws Error with a message of one line, unless they have the form that `fetchCollateral` needs
 */
export async function probePccs(options: PccsOptions): Promise<void> {
  const { get } = openPccs(options);
  const identity = await get(`${identityPath}?update=standard`);
  if (!qeIdentityResponse.safeParse(parseJsonBody(identity)).success)
    throw new Error("a response has no signed identity: expected PCCS_URL to point to a PCCS");
  requireHeader(identity, "sgx-enclave-identity-issuer-chain");
  // A service that is filled by hand has only the list of its own machines' authority.
  const crl = await get(toCrlPath("platform")).catch(() => get(toCrlPath("processor")));
  requireHeader(crl, "sgx-pck-crl-issuer-chain");
}

function openPccs({ url, certificate = null, timeoutMs }: PccsOptions) {
  const base = url.replace(/\/+$/, "").replace(/\/(?:sgx|tdx)\/certification\/v4$/, "");
  const signal = AbortSignal.timeout(timeoutMs);
  const fetchPath: FetchPath = (path) => request(`${base}/${path}`, signal, certificate);
  return { signal, fetchPath, get: (path: string) => expectFound(path, fetchPath(path)) };
}

function toCrlPath(authority: Model["authority"]): string {
  return `sgx/certification/v4/pckcrl?ca=${authority}&encoding=der`;
}

/**
 * Fetches the root's revocation list. A PCCS serves it. Intel's own service does not, but the root certificate contains
 * its URL.
 */
async function fetchRootCrl(
  fetchPath: FetchPath,
  root: Certificate | undefined,
  signal: AbortSignal,
): Promise<Buffer> {
  const path = "sgx/certification/v4/rootcacrl";
  const response = await fetchPath(path);
  if (response.status === 200) return response.body;
  const url = findDistributionPoint(root);
  if (url === null)
    throw new Error(
      `${path}: status ${response.status}, and the root certificate has no URL for its revocation list`,
    );
  return (await expectFound(url, request(url, signal))).body;
}

const distributionPoints = "2.5.29.31";
const uriTag = 0x86;

function findDistributionPoint(root: Certificate | undefined): string | null {
  const extension = root?.extensions.get(distributionPoints);
  if (extension === undefined) return null;
  const uri = listLeaves(readDer(extension)).find(({ tag }) => tag === uriTag);
  return uri === undefined ? null : Buffer.from(uri.content).toString("latin1");
}

function listLeaves(element: Der): readonly Der[] {
  return (element.tag & 0x20) === 0 ? [element] : readChildren(element).flatMap(listLeaves);
}

async function expectFound(
  resource: string,
  pending: Promise<PccsResponse>,
): Promise<PccsResponse> {
  const response = await pending;
  if (response.status !== 200)
    throw new Error(`${resource}: status ${response.status}, expected 200`);
  return response;
}

/**
 * Replaces the parser's error, because it quotes the response, which may repeat an API key from the URL. The reason why
 * the PCCS is unreachable is public.
 */
function parseJsonBody({ body }: PccsResponse): unknown {
  try {
    return JSON.parse(body.toString());
  } catch {
    throw new Error("a response is not JSON: expected PCCS_URL to point to a PCCS");
  }
}

function requireHeader({ headers }: PccsResponse, ...names: readonly string[]): string {
  const headerValue = names.map((name) => headers[name]).find((value) => typeof value === "string");
  if (typeof headerValue !== "string")
    throw new Error(`a response has no header ${names.join(" or ")}`);
  return decodeURIComponent(headerValue);
}

/** Some services respond with hex text, and others with the bytes. */
function toHex(body: Buffer): string {
  const text = body.toString("latin1").trim();
  return /^(?:[0-9a-fA-F]{2})+$/.test(text) ? text.toLowerCase() : body.toString("hex");
}

async function request(
  url: string,
  signal: AbortSignal,
  certificate: string | null = null,
): Promise<PccsResponse> {
  const trust = certificate === null ? {} : createTrustOptions(certificate);
  try {
    const incoming = await waitForResponse(openRequest(new URL(url), { signal, ...trust }).end());
    const { statusCode: status = 0, headers } = incoming;
    return { status, headers, body: await readResponseBody(incoming, responseBytesMax) };
  } catch (error) {
    if (signal.aborted) throw new Error("the request timed out");
    // Node's own message is replaced, because it advises changing the trusted authorities of the whole machine.
    if (getErrorCode(error) !== "DEPTH_ZERO_SELF_SIGNED_CERT")
      throw error instanceof AggregateError ? new Error(getErrorMessage(error)) : error;
    throw new Error("self-signed certificate, expected that of PCCS_CERTIFICATE or a public one");
  }
}

function getErrorCode(error: unknown): unknown {
  return error instanceof Error && "code" in error ? error.code : null;
}

function createTrustOptions(certificate: string): RequestOptions {
  const { raw } = new X509Certificate(certificate);
  return {
    ca: [...rootCertificates, certificate],
    // The certificate may be that of an intermediate authority.
    allowPartialTrustChain: true,
    // The certificate that Intel's installer makes names no host.
    checkServerIdentity: (host, peer) =>
      raw.equals(peer.raw) ? undefined : checkServerIdentity(host, peer),
  };
}
