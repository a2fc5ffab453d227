/** The handlers of the routes with which wallets and workloads get and renew their credentials. */
import type { Context } from "hono";
import { quoted } from "../../errors.ts";
import { overloaded } from "../../runtime/calls/calls.ts";
import { getClientNetwork } from "../clientAddress.ts";
import { findCertificateUser, getCertificateExpiryMs } from "../credentials/certificate.ts";
import { connectionIdsMax } from "../credentials/connectionId.ts";
import { readBody } from "../message/body.ts";
import { invalid, readFields, readStringFields } from "../message/jsonBody.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import { type AppOptions, getCredentials, type RouteDependencies } from "./endpoint.ts";

export const proofFields = [
  "publicKey",
  "nonce",
  "quote",
  "eventLog",
  "signature",
  "keyProof",
  "user",
] as const;

/** Maximum size of a workload's proof. Most of a proof is its event log. */
const proofBytesMax = 256 * 1_024;

export async function login(
  { service, login }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const names = ["address", "message", "signature"] as const;
  const body = await readBody(context.req.raw);
  const fields = await readStringFields(body, names, '{"address": "0x…"}');
  if (Object.keys(fields).length === 0) {
    // Only a certificate is accepted here, because a token must not be usable to obtain a newer token.
    const { socket } = getCredentials(context);
    const user = await findCertificateUser(service, socket);
    if (user !== null) {
      return jsonResponse({ token: await login.issueToken(user, getCertificateExpiryMs(socket)) });
    }
  }
  const { address = "", message, signature = "" } = fields;
  if (message !== undefined)
    return jsonResponse({ token: await login.verifyMessage(message, signature) });
  const site = context.req.header("origin") ?? new URL(context.req.url).origin;
  return jsonResponse({ message: login.createMessage(address, site) });
}

export async function admission(
  { admission, admissionShares, jobs }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const body = await readBody(context.req.raw, proofBytesMax);
  const proof = await readFields(body, proofFields, "{}");
  if (Object.keys(proof).length === 0)
    return jsonResponse(await admission.createChallenge(getCredentials(context).socket));
  const release = admissionShares.tryAcquire(getClientNetwork(context.env?.incoming));
  if (release === null) throw overloaded("slowCalls");
  // Parsing an event log takes milliseconds and the sender is not authenticated yet, so this goes through the job
  // queue.
  return jsonResponse(await jobs(() => admission.verifyProof(proof)).finally(release));
}

export async function moveConnections(
  { admission }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const body = await readBody(context.req.raw);
  const { connections: ids } = await readFields(body, ["connections"], '{"connections": ["…"]}');
  const isList = Array.isArray(ids) && ids.length <= connectionIdsMax;
  if (!isList || !ids.every((id) => typeof id === "string")) {
    const expected = `a list of at most ${connectionIdsMax} strings`;
    throw invalid("connections", `connections: expected ${expected}, got ${quoted(ids)}`);
  }
  const { socket } = getCredentials(context);
  return jsonResponse({ connections: await admission.moveConnections(socket, ids) });
}

export async function appSecret({ service }: AppOptions, context: Context): Promise<HttpResponse> {
  const body = await readBody(context.req.raw);
  const example = '{"name": "postgres", "ticket": "…"}';
  const { name = "", ticket = "" } = await readStringFields(body, ["name", "ticket"], example);
  return jsonResponse({ secret: await service.appSecret(name, ticket) });
}
