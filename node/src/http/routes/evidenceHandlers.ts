/** The handlers of the routes with which a client audits the cluster: `/log`, `/receipts`, `/proof` and `/attestation`. */
import type { Context } from "hono";
import { listKeysWithOption } from "../../framework/command.ts";
import type { LogPage, LogRecord, MayRead } from "../../runtime/api/evidence.ts";
import { overloaded } from "../../runtime/calls/calls.ts";
import { toProofJson } from "../../runtime/proofs/proof.ts";
import { rangeBytesMax } from "../../stateMachine/limits.ts";
import { isWithin, keyAfter } from "../../store/bytes.ts";
import { findEmbeddedKey, isPrivateKey } from "../../store/privateKeys.ts";
import type { Steps } from "../../store/steps.ts";
import { createDenialHandler, createReadFilter, readCallerRights } from "../auth/caller.ts";
import { getClientNetwork } from "../clientAddress.ts";
import { invalid } from "../message/jsonBody.ts";
import {
  parseLogIndex,
  readBytesParameter,
  readHex,
  readInteger,
  readQuery,
} from "../message/query.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import { appendFields, computeAddedFields } from "./addedFields.ts";
import {
  type AppOptions,
  type Bindings,
  getCredentials,
  getQueryString,
  type RouteDependencies,
} from "./endpoint.ts";

export async function log(
  { service, services, jobs }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const query = readQuery(getQueryString(context), ["from", "limit"]);
  const limit = readInteger(query, "limit", { min: 1, max: 1_000, defaultValue: 100 });
  const latestPageStart = Math.max(1, (service.status().commitIndex ?? 0) - limit + 1);
  const from = readInteger(query, "from", {
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    defaultValue: latestPageStart,
  });
  const credentials = getCredentials(context);
  const mayRead = createReadFilter(await readCallerRights(service, credentials));
  const read = () => service.log(from, limit, mayRead);
  // Fields for clients of earlier systems are added only if the request has no parameters, as those clients send none.
  // The fields would make a large page a third larger.
  if (getQueryString(context) !== "") return jobs.inSteps(logSteps(read));
  const entries: LogRecord[] = [];
  const response = await jobs.inSteps(logSteps(read, (entry) => entries.push(entry)));
  const request = { service, route: "GET /log", credentials };
  return appendFields(response, await computeAddedFields(services, request, { entries }));
}

/**
 * Encodes a page of the log. The page ends early, after the entry that makes it exceed the store's maximum response
 * size.
 */
function* logSteps(read: () => LogPage, onEntry?: (entry: LogRecord) => void): Steps<HttpResponse> {
  const { entries, ...bounds } = read();
  const texts: string[] = [];
  let length = 0;
  for (const entry of entries) {
    const { body } = jsonResponse(entry);
    onEntry?.(entry);
    texts.push(body);
    length += body.length;
    if (length > rangeBytesMax) break;
    yield;
  }
  const response = jsonResponse(bounds);
  return { ...response, body: `{"entries":[${texts.join(",")}],${response.body.slice(1)}` };
}

export async function receipt(
  { service, services }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const index = parseLogIndex("index", context.req.param("index") ?? "");
  const credentials = getCredentials(context);
  const mayRead = createReadFilter(await readCallerRights(service, credentials));
  const provable = listKeysWithOption("provable", services);
  const mayName: MayRead = (keys) => {
    const key = keys.space === "data" ? keys.from : findEmbeddedKey(keys.from);
    const isOneKey = key !== null && keys.to === keyAfter(keys.from);
    return (isOneKey && provable.some((each) => isWithin(key, each))) || mayRead(keys);
  };
  return jsonResponse(
    await service.receipt(index, mayRead, mayName).catch(createDenialHandler(credentials)),
  );
}

export async function proof(
  dependencies: RouteDependencies,
  context: Context<Bindings>,
): Promise<HttpResponse> {
  const key = readBytesParameter(getQueryString(context), "key");
  if (isPrivateKey(key))
    throw invalid("key", "key: private keys have no proofs: expected a key that is not private");
  // Only for built-in services is it known that no caller chooses the ids.
  const builtIn = dependencies.services.filter(({ isBuiltIn }) => isBuiltIn);
  const isPublic = listKeysWithOption("provable", builtIn).some((keys) => isWithin(key, keys));
  if (!isPublic) await requireRoot(dependencies, context);
  const release = dependencies.proofShares.tryAcquire(getClientNetwork(context.env?.incoming));
  if (release === null) throw overloaded("slowCalls");
  const signed = await dependencies.service.proof(key).finally(release);
  // Check again, because the proof may be for a later state, in which this caller is no longer root.
  if (!isPublic || signed.proof.held === null) await requireRoot(dependencies, context);
  return dependencies.jobs(() => jsonResponse(toProofJson(signed)));
}

/**
 * A key's position in the tree is the hash of its name, and a proof shows which positions near it are taken. So a caller
 * who can choose a key could test whether a key with a guessed name exists anywhere in the state.
 */
async function requireRoot({ service }: AppOptions, context: Context): Promise<void> {
  const credentials = getCredentials(context);
  const rights = await readCallerRights(service, credentials);
  try {
    rights.requireRoot();
  } catch (error) {
    createDenialHandler(credentials)(error);
  }
}

/** Report data has 64 bytes, and this boot's statement takes 32 of them. */
const nonceBytesMax = 32;

export async function attestation(
  { service, shareQuote, unsharedQuotes }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const query = readQuery(getQueryString(context), ["nonce", "sharedNonce"]);
  const nonce = readHex(query, "nonce", nonceBytesMax);
  const sharedNonce = readHex(query, "sharedNonce", nonceBytesMax);
  const address = getClientNetwork(context.env?.incoming);
  if (nonce === null) {
    const presented =
      sharedNonce === null ? service.attestation(null) : shareQuote(sharedNonce, address);
    return jsonResponse(await presented);
  }
  if (sharedNonce !== null)
    throw invalid("sharedNonce", "expected nonce or sharedNonce, but not both");
  // With a name for each nonce, the requests of one address are served in the order of their arrival.
  const requester = { address, name: nonce, signal: context.req.raw.signal };
  return jsonResponse(await unsharedQuotes(requester, () => service.attestation(nonce)));
}
