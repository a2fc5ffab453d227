/** Sends requests to the members of a cluster, or of any etcd, over its JSON API. */

import { hash } from "node:crypto";
import { Agent, request } from "node:http";
import { request as requestSecure, Agent as SecureAgent } from "node:https";
import { type ConnectionOptions, connect } from "node:tls";
import { answerTo, bodyOf } from "../../../node/src/runtime/calls/answerTo.ts";
import { readPem } from "../../../node/src/textFile.ts";
import { reasonOf } from "../../lib/failure.ts";
import { createFailover, MemberError, UnknownOutcomeError } from "../../target/failover.ts";

export type Member = {
  readonly url: string;
  /** Hash of the node's TLS key; null: an authority vouches for it. */
  readonly pin: string | null;
};

export type Access = Member & {
  /** Members that take over if the first one fails. */
  readonly others?: readonly Member[];
  /** null: the server asks for no user. */
  readonly user: { readonly name: string; readonly password: string } | null;
  /** The token of a user who has signed in already. */
  readonly token?: string | undefined;
  /** Paths of files. */
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
};

export type Etcd = {
  /**
   * If a member fails, a read is repeated at another one. A write is not.
   *
   * @throws Error in the server's words; UnknownOutcomeError for such a write, if there is another member
   */
  ask(path: string, body: object): Promise<Readonly<Record<string, unknown>>>;
  /** Raises a cluster's counter. @throws Error in the server's words */
  increment(by: number, idempotencyKey: string | null): Promise<void>;
  close(): void;
};

const callTimeoutMs = 60_000;
/** The maximum length of a text. */
const answerBytesMax = 512 * 1_024 * 1_024 - 32;
/** How long to wait for a leader, if there are several members. */
const electionMsMax = 30_000;
const unauthorized = 401;
/** The member, or a proxy before it, cannot serve now. */
const unavailable = [502, 503, 504];

type Call = {
  readonly path: string;
  readonly body: object;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether it does no harm if it is executed twice. */
  readonly isRepeatable: boolean;
};
type Answer = { readonly url: string; readonly status: number; readonly text: string };

export async function openEtcd(access: Access): Promise<Etcd> {
  const { user, others = [] } = access;
  const agents = new Map(
    [access, ...others].map(({ url, pin }) => [
      url,
      url.startsWith("https:") ? secureAgent({ ...access, pin }) : new Agent({ keepAlive: true }),
    ]),
  );
  const failover = createFailover([...agents.keys()]);
  const hasOthers = agents.size > 1;
  let { token = "" } = access;

  async function post(url: string, call: Call, signal: AbortSignal): Promise<Answer> {
    const options = {
      method: "POST",
      agent: agents.get(url),
      headers: {
        "content-type": "application/json",
        ...(token && { authorization: token }),
        ...call.headers,
      },
      signal: AbortSignal.any([signal, AbortSignal.timeout(callTimeoutMs)]),
    };
    const place = new URL(call.path, url);
    const outgoing = (url.startsWith("https:") ? requestSecure : request)(place, options);
    outgoing.end(JSON.stringify(call.body));
    const response = await answerTo(outgoing);
    const text = (await bodyOf(response, answerBytesMax)).toString("utf8");
    return { url, status: response.statusCode ?? 0, text };
  }

  async function sendTo(url: string, call: Call, signal: AbortSignal): Promise<Answer> {
    function fail(message: string, cause: NodeJS.ErrnoException | null): never {
      if (!hasOthers) throw new Error(message, { cause });
      if (call.isRepeatable || cause?.code === "ECONNREFUSED") {
        throw new MemberError(message, { cause, isTemporary: cause === null });
      }
      throw new UnknownOutcomeError(message, { cause });
    }

    const answer = await post(url, call, signal).catch((error: NodeJS.ErrnoException) => {
      const isOwn = error.code === "DEPTH_ZERO_SELF_SIGNED_CERT";
      const instead = isOwn ? ": expected --pin, as `dstack-cluster verify` tells it" : "";
      return fail(`${url}: ${reasonOf(signal.aborted ? signal.reason : error)}${instead}`, error);
    });
    return unavailable.includes(answer.status) ? fail(refusalIn(answer), null) : answer;
  }

  function send(call: Call): Promise<Answer> {
    return failover.send((url, signal) => sendTo(url, call, signal), { waitMs: electionMsMax });
  }

  async function signIn(): Promise<void> {
    if (user === null) return;
    token = "";
    const answer = await send({ path: "/v3/auth/authenticate", body: user, isRepeatable: true });
    ({ token } = readAnswer(answer) as { readonly token: string });
  }

  async function ask(call: Call) {
    const answer = await send(call);
    if (answer.status !== unauthorized || user === null) return readAnswer(answer);
    // Tokens expire, some etcd's after five minutes.
    await signIn();
    return readAnswer(await send(call));
  }

  await signIn();
  return {
    ask: (path, body) => ask({ path: `/v3/${path}`, body, isRepeatable: isRead(path, body) }),
    async increment(by, key) {
      const headers = key === null ? {} : { "idempotency-key": key };
      await ask({ path: "/increment", body: { by }, headers, isRepeatable: key !== null });
    },
    close() {
      for (const agent of agents.values()) agent.destroy();
    },
  };
}

function isRead(path: string, body: object): boolean {
  if (path !== "kv/txn") return path === "kv/range";
  const { success = [], failure = [] } = body as Partial<Record<string, readonly object[]>>;
  return [...success, ...failure].every((operation) => "request_range" in operation);
}

function readAnswer(answer: Answer): Readonly<Record<string, unknown>> {
  const fields = fieldsIn(answer);
  const { error } = fields ?? {};
  if (fields !== null && answer.status === 200 && error === undefined) return fields;
  throw new Error(refusalIn(answer));
}

function refusalIn(answer: Answer): string {
  const { url, status } = answer;
  const fields = fieldsIn(answer);
  if (fields === null) return `${url} answered ${status}, and no JSON: is it an etcd's client URL?`;
  const { error, message, detail } = fields;
  const reason = String(message ?? error ?? detail ?? `status ${status}`);
  const isNobody = reason.includes("user name is empty");
  return `${url}: ${reason}${isNobody ? ": expected --user or --token" : ""}`;
}

/** @returns null if it is not JSON */
function fieldsIn({ text }: Answer): Readonly<Record<string, unknown>> | null {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/** Sends nothing before the other side has proved the right key. */
function secureAgent({ pin, cacert, cert, key }: Access): SecureAgent {
  const files = Object.entries({ ca: cacert, cert, key }).flatMap(([name, file]) =>
    file === undefined ? [] : [[name, readPem(file)]],
  );
  const agent = new SecureAgent({ keepAlive: true, ...Object.fromEntries(files) });
  if (pin === null) return agent;
  agent.createConnection = (options, done) => {
    const secured = { ...options, rejectUnauthorized: false } as ConnectionOptions;
    const socket = connect(secured, () => {
      const spki = socket
        .getPeerX509Certificate()
        ?.publicKey.export({ type: "spki", format: "der" });
      const found = spki === undefined ? "none" : `sha256//${hash("sha256", spki, "base64")}`;
      if (found === pin) done?.(null, socket);
      else socket.destroy(new Error(`its TLS key is ${found}: expected ${pin}`));
    });
    socket.once("error", (error) => done?.(error, socket));
    return undefined;
  };
  return agent;
}
