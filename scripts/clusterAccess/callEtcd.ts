/**
 * Single calls to etcd's JSON API at one URL. For failover, and for tokens that are renewed, see `openEtcd` in
 * operations/store.
 */
import { z } from "zod";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { readJson } from "../lib/readJson.ts";
import { readCondition } from "./conditions.ts";
import { memberUrl, parseResponse, RefusedError, sendAndRead } from "./request.ts";
import type { TlsOptions } from "./tls.ts";
import { createTransport } from "./transport.ts";

export type EtcdTarget = Pick<TlsOptions, "pin"> & {
  readonly url: string;
  readonly timeoutMs: number;
  readonly token?: string;
};

export type Credentials = { readonly name: string; readonly password: string };

const tokenSchema = z.object({ token: z.string() });

/**
 * @param path the part after `/v3/`
 * @throws RefusedError for every status but 200; the same errors as `get`
 */
export async function callEtcd(
  target: EtcdTarget,
  path: string,
  request: object,
): Promise<unknown> {
  const { pin, timeoutMs, token } = target;
  const url = memberUrl(target.url, `/v3/${path}`);
  const headers = { "content-type": "application/json", ...(token && { authorization: token }) };
  const post = { method: "POST", headers, body: JSON.stringify(request) };
  const { status, text } = await sendAndRead(url, post, timeoutMs, createTransport({ pin }));
  if (status === 200) return parseResponse(url, text, z.unknown());
  const problem = readJson(text, z.unknown());
  const condition = problem.ok ? readCondition(problem.value) : null;
  throw new RefusedError(`${url} returned ${status}: ${printable(text)}`, status, condition);
}

/** @returns the target with the user's token */
export async function authenticate(
  target: EtcdTarget,
  credentials: Credentials,
): Promise<Required<EtcdTarget>> {
  const { token } = tokenSchema.parse(await callEtcd(target, "auth/authenticate", credentials));
  return { ...target, token };
}
