/** Sends requests to a node, or to any etcd, over its JSON API. */

import { hash } from "node:crypto";
import { Agent, request } from "node:http";
import { request as requestSecure, Agent as SecureAgent } from "node:https";
import { type ConnectionOptions, connect } from "node:tls";
import { answerTo, bodyOf } from "../../../node/src/runtime/calls/answerTo.ts";
import { readPem } from "../../../node/src/textFile.ts";
import { reasonOf } from "../../lib/failure.ts";

export type Access = {
  readonly url: string;
  /** null: the server asks for no user. */
  readonly user: { readonly name: string; readonly password: string } | null;
  /** The token of a user who has signed in already. */
  readonly token?: string | undefined;
  /** Hash of the node's TLS key; null: an authority vouches for it. */
  readonly pin: string | null;
  /** Paths of files. */
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
};

export type Etcd = {
  /** @throws Error in the server's words */
  ask(path: string, body: object): Promise<Readonly<Record<string, unknown>>>;
  /** Raises a cluster's counter. @throws Error in the server's words */
  increment(by: number, idempotencyKey: string | null): Promise<void>;
  close(): void;
};

const callTimeoutMs = 60_000;
/** The maximum length of a text. */
const answerBytesMax = 512 * 1_024 * 1_024 - 32;
const unauthorized = 401;

export async function openEtcd(access: Access): Promise<Etcd> {
  const { url, user } = access;
  const isSecure = url.startsWith("https:");
  const agent = isSecure ? secureAgent(access) : new Agent({ keepAlive: true });
  let { token = "" } = access;

  async function call(path: string, body: object, more: Readonly<Record<string, string>> = {}) {
    const options = {
      method: "POST",
      agent,
      headers: {
        "content-type": "application/json",
        ...(token && { authorization: token }),
        ...more,
      },
      signal: AbortSignal.timeout(callTimeoutMs),
    };
    const place = new URL(path, url);
    const outgoing = isSecure ? requestSecure(place, options) : request(place, options);
    outgoing.end(JSON.stringify(body));
    const response = await answerTo(outgoing).catch((error: NodeJS.ErrnoException) => {
      const isOwn = error.code === "DEPTH_ZERO_SELF_SIGNED_CERT";
      const instead = isOwn ? ": expected --pin, as `dstack-cluster verify` tells it" : "";
      throw new Error(`${url}: ${reasonOf(error)}${instead}`, { cause: error });
    });
    const text = (await bodyOf(response, answerBytesMax)).toString("utf8");
    return { status: response.statusCode ?? 0, text };
  }

  async function signIn(): Promise<void> {
    if (user === null) return;
    token = "";
    const { status, text } = await call("/v3/auth/authenticate", user);
    ({ token } = readAnswer(url, status, text) as { readonly token: string });
  }

  async function ask(...args: Parameters<typeof call>) {
    let { status, text } = await call(...args);
    if (status === unauthorized && user !== null) {
      // Tokens expire, some etcd's after five minutes.
      await signIn();
      ({ status, text } = await call(...args));
    }
    return readAnswer(url, status, text);
  }

  await signIn();
  return {
    ask: (path, body) => ask(`/v3/${path}`, body),
    async increment(by, key) {
      await ask("/increment", { by }, key === null ? {} : { "idempotency-key": key });
    },
    close: () => agent.destroy(),
  };
}

function readAnswer(url: string, status: number, text: string): Readonly<Record<string, unknown>> {
  let answer: unknown;
  try {
    answer = JSON.parse(text);
  } catch {
    throw new Error(`${url} answered ${status}, and no JSON: is it an etcd's client URL?`);
  }
  const { error, message, detail } = answer as Readonly<Record<string, unknown>>;
  if (status === 200 && error === undefined) return answer as Readonly<Record<string, unknown>>;
  const reason = String(message ?? error ?? detail ?? `status ${status}`);
  const isNobody = reason.includes("user name is empty");
  throw new Error(`${url}: ${reason}${isNobody ? ": expected --user or --token" : ""}`);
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
