/** Sends requests to dstack's VMM. Unknown fields in its responses are ignored. */
import type { z } from "zod";
import { defaultTransport } from "../../clusterAccess/transport.ts";
import { describeError } from "../../lib/failure.ts";
import { readJson } from "../../lib/readJson.ts";

export type VmmAccess = {
  /** May hold the VMM's credentials. */
  readonly environment: NodeJS.ProcessEnv;
  /** All requests go through it. */
  readonly fetch?: typeof fetch;
};

export type VmmApi = {
  /** @throws Error unless the VMM accepts the request */
  send(method: string, body: object): Promise<string>;
  /** @throws Error unless the response also has this form */
  query<Value>(method: string, schema: z.ZodType<Value>, body?: object): Promise<Value>;
  /** The end of a VM's serial log. */
  fetchConsole(id: string): Promise<string>;
};

/** The VMM has read the request, and does not accept its content. */
export class VmmRefusalError extends Error {}

/** Creating a VM includes the allocation of its disk. */
const timeoutMs = { change: 300_000, query: 30_000 };
const consoleLinesMax = 200;
const reasonCharactersMax = 500;

export function openVmmApi(
  { environment, fetch = defaultTransport.fetch }: VmmAccess,
  url: string,
): VmmApi {
  const credentials = buildAuthorization(environment);
  const headers = { "content-type": "application/json", ...credentials };
  const remedies: Readonly<Record<number, string>> = {
    401: describeDenial(credentials.authorization),
    404: "expected the URL of a VMM of dstack 0.6 or newer",
  };
  async function request(path: string, body: object | null, limitMs: number): Promise<string> {
    const response = await fetch(`${url}${path}`, {
      ...(body === null ? { method: "GET" } : { method: "POST", body: JSON.stringify(body) }),
      headers,
      signal: AbortSignal.timeout(limitMs),
    }).catch((cause: unknown) => {
      throw new Error(
        `the VMM at ${url} does not respond: ${describeError(cause)}; if that host is lost, leave it out of --vmm`,
        { cause },
      );
    });
    const text = await response.text();
    if (response.ok) return text;
    // The log of an unknown VM has status 404 too.
    const isExplained = response.status !== 404 || path.startsWith("/prpc/");
    const reason =
      (isExplained && remedies[response.status]) || text.trim().slice(0, reasonCharactersMax);
    const message = `${url}${path} responds with status ${response.status}: ${reason}`;
    throw response.status === 400 ? new VmmRefusalError(message) : new Error(message);
  }
  return {
    send: (method, body) => request(`/prpc/${method}?json`, body, timeoutMs.change),
    async query(method, schema, body = {}) {
      const parsed = readJson(await request(`/prpc/${method}?json`, body, timeoutMs.query), schema);
      if (parsed.ok) return parsed.value;
      throw new Error(`${url} does not respond to ${method} like dstack's VMM: ${parsed.problem}`);
    },
    fetchConsole: (id) =>
      request(
        `/logs?id=${id}&follow=false&ansi=false&lines=${consoleLinesMax}`,
        null,
        timeoutMs.query,
      ),
  };
}

function describeDenial(authorization: string | undefined): string {
  const login = "DSTACK_VMM_AUTH_USER and DSTACK_VMM_AUTH_PASSWORD";
  if (authorization === undefined) return `set DSTACK_VMM_TOKEN, or ${login}`;
  return authorization.startsWith("Bearer ")
    ? `it refuses DSTACK_VMM_TOKEN: check that token, or unset it to use ${login}`
    : `it refuses ${login}: check both`;
}

function buildAuthorization(environment: NodeJS.ProcessEnv): { readonly authorization?: string } {
  const {
    DSTACK_VMM_TOKEN: token,
    DSTACK_VMM_AUTH_USER: user,
    DSTACK_VMM_AUTH_PASSWORD: password,
  } = environment;
  if (token) return { authorization: `Bearer ${token}` };
  if (!user || !password) return {};
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}` };
}
