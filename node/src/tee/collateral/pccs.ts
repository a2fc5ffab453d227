/**
 * Fetches collateral from a caching service (PCCS), or from Intel's own (PCS).
 *
 * The library that verifies quotes could do this too. But it fetches only the processor authority's
 * revocation list, whichever authority certified the platform, and it has no timeout.
 *
 * It uses node:http instead of fetch, which costs 24 MB of resident memory.
 *
 * @see Intel SGX and TDX Provisioning Certification Service API, version 4
 */
import { X509Certificate } from "node:crypto";
import http from "node:http";
import https from "node:https";
import { checkServerIdentity, rootCertificates } from "node:tls";
import { z } from "zod";
import { readResponseBody, waitForResponse } from "../../runtime/calls/httpResponse.ts";
import type { Certificate } from "../quote/certificates.ts";
import { childrenOf, type Der, readDer } from "../quote/der.ts";
import type { Model } from "../quote/pck.ts";
import { type Collateral, collateralSchema } from "./collateral.ts";

type Answer = {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
};

/** Asks the service for what is at a path. */
type Ask = (path: string) => Promise<Answer>;

const answerBytesMax = 1_048_576;
const tcbInfoAnswer = z.object({ tcbInfo: z.looseObject({}), signature: z.string() });
const qeIdentityAnswer = z.object({ enclaveIdentity: z.looseObject({}), signature: z.string() });

/**
 * Collateral is signed, but TLS still matters: whoever can answer in place of the service can serve old collateral that
 * is still valid, from before a platform was found wanting. So a certificate that no public authority vouches for is
 * accepted only if it is named.
 *
 * @param options.url with or without the path of version 4
 * @param options.certificate PEM: that of a service with a self-signed one, whatever host it names, or its authority's
 * @param options.timeoutMs for all requests together
 * @param options.root names the address of its revocation list, if the service does not have it
 * @throws Error with a message of one line; nothing in the answers is verified
 */
export async function fetchCollateral(
  { fmspc, authority }: Model,
  options: {
    readonly url: string;
    readonly certificate?: string | null;
    readonly timeoutMs: number;
    readonly root?: Certificate;
  },
): Promise<Collateral> {
  const base = options.url.replace(/\/+$/, "").replace(/\/(?:sgx|tdx)\/certification\/v4$/, "");
  const signal = AbortSignal.timeout(options.timeoutMs);
  const ask: Ask = (path) => request(`${base}/${path}`, signal, options.certificate ?? null);
  const get = (path: string) => expectFound(path, ask(path));
  const [crl, tcb, identity] = await Promise.all([
    get(`sgx/certification/v4/pckcrl?ca=${authority}&encoding=der`),
    get(`tdx/certification/v4/tcb?fmspc=${fmspc.toUpperCase()}`),
    get("tdx/certification/v4/qe/identity?update=standard"),
  ]);
  const tcbInfo = tcbInfoAnswer.parse(jsonIn(tcb));
  const qeIdentity = qeIdentityAnswer.parse(jsonIn(identity));
  return collateralSchema.parse({
    // The signature covers only this member's text, which has no spaces and
    // only one form for each number.
    tcbInfo: JSON.stringify(tcbInfo.tcbInfo),
    tcbInfoSignature: tcbInfo.signature.toLowerCase(),
    tcbInfoIssuerChain: headerOf(tcb, "tcb-info-issuer-chain", "sgx-tcb-info-issuer-chain"),
    qeIdentity: JSON.stringify(qeIdentity.enclaveIdentity),
    qeIdentitySignature: qeIdentity.signature.toLowerCase(),
    qeIdentityIssuerChain: headerOf(identity, "sgx-enclave-identity-issuer-chain"),
    pckCrl: hexOf(crl.body),
    pckCrlIssuerChain: headerOf(crl, "sgx-pck-crl-issuer-chain"),
    rootCaCrl: hexOf(await rootList(ask, options.root, signal)),
  });
}

/**
 * A PCCS serves the list. Intel's own service does not, but the root certificate names its address.
 */
async function rootList(
  ask: Ask,
  root: Certificate | undefined,
  signal: AbortSignal,
): Promise<Buffer> {
  const path = "sgx/certification/v4/rootcacrl";
  const answer = await ask(path);
  if (answer.status === 200) return answer.body;
  const url = distributionPointOf(root);
  if (url === null) throw new Error(`${path}: status ${answer.status}, and the root names no list`);
  return (await expectFound(url, request(url, signal))).body;
}

const distributionPoints = "2.5.29.31";
const uriTag = 0x86;

function distributionPointOf(root: Certificate | undefined): string | null {
  const extension = root?.extensions.get(distributionPoints);
  if (extension === undefined) return null;
  const uri = leavesOf(readDer(extension)).find(({ tag }) => tag === uriTag);
  return uri === undefined ? null : Buffer.from(uri.content).toString("latin1");
}

function leavesOf(element: Der): readonly Der[] {
  return (element.tag & 0x20) === 0 ? [element] : childrenOf(element).flatMap(leavesOf);
}

async function expectFound(what: string, pending: Promise<Answer>): Promise<Answer> {
  const answer = await pending;
  if (answer.status !== 200) throw new Error(`${what}: status ${answer.status}, expected 200`);
  return answer;
}

/** The parser's own error quotes the answer, which may repeat a key in the URL. Anyone can read why the PCCS is away. */
function jsonIn({ body }: Answer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch {
    throw new Error("an answer is no JSON: expected PCCS_URL to name a PCCS");
  }
}

function headerOf({ headers }: Answer, ...names: readonly string[]): string {
  const found = names.map((name) => headers[name]).find((value) => typeof value === "string");
  if (typeof found !== "string") throw new Error(`an answer has no header ${names.join(" or ")}`);
  return decodeURIComponent(found);
}

/** Some services answer with hex text, and others with the bytes. */
function hexOf(body: Buffer): string {
  const text = body.toString("latin1").trim();
  return /^(?:[0-9a-fA-F]{2})+$/.test(text) ? text.toLowerCase() : body.toString("hex");
}

async function request(
  url: string,
  signal: AbortSignal,
  certificate: string | null = null,
): Promise<Answer> {
  const trust = certificate === null ? {} : trustIn(certificate);
  const request = () =>
    url.startsWith("https:") ? https.get(url, { signal, ...trust }) : http.get(url, { signal });
  try {
    const incoming = await waitForResponse(request());
    const { statusCode: status = 0, headers } = incoming;
    return { status, headers, body: await readResponseBody(incoming, answerBytesMax) };
  } catch (error) {
    if (signal.aborted) throw new Error("no answer in time");
    // Node's message advises to change the whole machine's authorities.
    if (codeIn(error) !== "DEPTH_ZERO_SELF_SIGNED_CERT") throw error;
    throw new Error("self-signed certificate, expected that of PCCS_CERTIFICATE or a public one");
  }
}

function codeIn(error: unknown): unknown {
  return error instanceof Error && "code" in error ? error.code : null;
}

function trustIn(certificate: string): https.RequestOptions {
  const { raw } = new X509Certificate(certificate);
  return {
    ca: [...rootCertificates, certificate],
    // The certificate that Intel's installer makes names no host.
    checkServerIdentity: (host, peer) =>
      raw.equals(peer.raw) ? undefined : checkServerIdentity(host, peer),
  };
}
