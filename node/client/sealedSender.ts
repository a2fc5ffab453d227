/**
 * Sends one attempt of a page's call, encrypted to one member that the contract lists.
 *
 * Safety assumes: anything outside the seal may come from the gateway, which can deliver a request and then deny it. So
 * once a request has left, every error that is not sealed is indefinite.
 */
import * as Hex from "ox/Hex";
import * as PersonalMessage from "ox/PersonalMessage";
import * as Secp256k1 from "ox/Secp256k1";
import * as Signature from "ox/Signature";
import { memberWord } from "../src/framework/memberWord.ts";
import { sealCall } from "../src/sealed/call.ts";
import { type KeyConfig, readKeyConfig, sealedBytesMax } from "../src/sealed/encapsulation.ts";
import {
  keyStatementText,
  type SealedOffer,
  sealedKeyPurpose,
  ticketField,
} from "../src/sealed/keyStatement.ts";
import { describeError, RelayError } from "./errors.ts";
import type { Members } from "./members.ts";
import { parseRetryAfterMs, tooLargeResponse } from "./problem.ts";
import type { Send } from "./retries.ts";
import type { ReadRoster, RosterOptions } from "./roster.ts";
import { takeStreamSlot } from "./streamSlots.ts";
import { runUntilAborted } from "./timeout.ts";

type Key = {
  readonly wallet: string;
  readonly config: KeyConfig;
  readonly ticket: string;
  /** The signed text and its signature, from which `wallet` was recovered. */
  readonly statement: string;
};

const keyTimeoutMs = 5_000;
/** After a failure the contract is read sooner, because the members may have been replaced. */
const refreshAfterFailureMs = 10_000;
/** The gateway's `Retry-After` must not stop a page for good. */
const backoffMsMax = 10_000;
const hints: Readonly<Record<number, string>> = {
  403: ": the cluster's SITES may lack this page's origin",
  404: ": the cluster may have no SITES, or a release before 0.8.0",
};
const outerInit = { cache: "no-store", credentials: "omit", redirect: "error" } as const;

export function createSealedSender(
  options: RosterOptions,
  readRoster: ReadRoster,
  members: Members,
): Send {
  const keys = new Map<string, Key>();
  /** Aborted if a member lets a call time out. Its streams would notice that only after their longer silence. */
  const hangs = new Map<string, AbortController>();
  let hasFailed = false;

  async function requireListed(url: string, wallet?: string): Promise<void> {
    const roster = await readRoster(hasFailed ? refreshAfterFailureMs : undefined);
    members.replace(roster.map((member) => member.url));
    const listed = roster.filter((member) => member.url === url);
    if (listed.length === 0) throw new Error("the contract no longer lists this member");
    if (wallet !== undefined && !listed.some((member) => member.wallet === wallet))
      throw new Error("the key is not signed by a member that the contract lists under this URL");
  }

  /**
   * A write always fetches the key. It may be a raw route, which cannot be repeated, so a member that is down
   * or has a new key must fail before the write has left.
   */
  async function findKey(url: string, isRead: boolean, signal: AbortSignal): Promise<Key> {
    await runUntilAborted(signal, () => requireListed(url));
    const known = keys.get(url);
    const key = (isRead ? known : undefined) ?? (await fetchKey(options, url, signal, known));
    await requireListed(url, key.wallet);
    keys.set(url, key);
    return key;
  }

  return async (url, path, { method = "GET", headers, body, signal: attemptSignal }) => {
    const fields = new Headers(headers);
    const isStream = fields.get("accept") === "text/event-stream";
    const connection = new AbortController();
    const hang = hangs.get(url) ?? new AbortController();
    hangs.set(url, hang);
    const signal = AbortSignal.any([
      connection.signal,
      ...(attemptSignal ? [attemptSignal] : []),
      ...(isStream ? [hang.signal] : []),
    ]);
    let isSent = false;
    let backoffMs: number | undefined;
    try {
      const { wallet, config, ticket } = await findKey(url, method === "GET", signal);
      if (fields.has("idempotency-key")) fields.set(ticketField, ticket);
      const content = new TextEncoder().encode(typeof body === "string" ? body : "");
      const call = await sealCall(config, { method, path, fields: [...fields], body: content });
      if (call.sealed.length > sealedBytesMax) return tooLargeResponse(call.sealed.length);
      if (isStream) await takeStreamSlot(url, signal, () => connection.abort());
      isSent = true;
      const init = { ...outerInit, method: "POST", body: call.sealed, signal };
      const outer = await fetch(`${url}/sealed`, init);
      backoffMs = parseRetryAfterMs(outer);
      if (!outer.ok || outer.body === null)
        throw new Error(`expected a sealed response, got the status ${outer.status}`);
      const response = await call.openResponse(outer.body);
      hasFailed = !response.ok && response.status >= 500;
      if (!isStream) return response;
      return superviseStream(response, () => requireListed(url, wallet), connection);
    } catch (error) {
      connection.abort();
      if (!isStream && Object(error).name === "TimeoutError") {
        hangs.get(url)?.abort(new Error("a call to this member has timed out"));
        hangs.delete(url);
      }
      keys.delete(url);
      hasFailed = true;
      throw new RelayError(describeError(error), {
        outcome: isSent ? "indefinite" : "definite",
        backoffMs: backoffMs ? Math.min(backoffMs, backoffMsMax) : undefined,
      });
    }
  };
}

/** @returns the key, and the wallet that has signed it */
async function fetchKey(
  options: RosterOptions,
  url: string,
  outer: AbortSignal,
  known?: Key,
): Promise<Key> {
  const signal = AbortSignal.any([outer, AbortSignal.timeout(keyTimeoutMs)]);
  const response = await fetch(`${url}/sealed`, { ...outerInit, signal });
  // A page shows this error, so it must not have the gateway's words.
  if (!response.ok)
    throw new Error(
      `expected a key, got the status ${response.status}${hints[response.status] ?? ""}`,
    );
  try {
    return readOffer(options, (await response.json()) as SealedOffer, known);
  } catch {
    signal.throwIfAborted();
    throw new Error("expected a signed key");
  }
}

function readOffer(
  options: RosterOptions,
  { member, config, signature, ticket }: SealedOffer,
  known?: Key,
): Key {
  const contract = options.contract.toLowerCase();
  const text = keyStatementText({ chainId: options.chainId, contract, member, config });
  const statement = JSON.stringify([text, signature]);
  // Recovering the wallet takes longer than all else in a write.
  if (known?.statement === statement) return { ...known, ticket: encodeURIComponent(ticket) };
  const wallet = Secp256k1.recoverAddress({
    payload: PersonalMessage.getSignPayload(Hex.fromString(memberWord(sealedKeyPurpose, text))),
    signature: Signature.fromHex(signature as Hex.Hex),
  });
  return {
    wallet: wallet.toLowerCase(),
    config: readKeyConfig(Hex.toBytes(`0x${config}`)),
    ticket: encodeURIComponent(ticket),
    statement,
  };
}

/** Fails the stream as soon as `check` fails, and frees the connection however the stream ends. */
function superviseStream(
  response: Response,
  check: () => Promise<void>,
  connection: AbortController,
): Response {
  const checked = new TransformStream<Uint8Array, Uint8Array>({
    transform: (chunk, controller) => check().then(() => controller.enqueue(chunk)),
  });
  const close = () => connection.abort();
  (response.body ?? new Blob().stream()).pipeTo(checked.writable).then(close, close);
  return new Response(response.body && checked.readable, response);
}
