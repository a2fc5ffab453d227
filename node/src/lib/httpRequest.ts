/**
 * Opens the HTTP requests to other servers, such as RPC endpoints, the PCCS and S3. The commands' transport builds on it.
 *
 * It uses node:http instead of fetch. As measured here, the first fetch costs 24 MB of resident memory, and each call
 * three times the processor time.
 */
import http from "node:http";
import https from "node:https";
import { findProxy, getProxyVariables } from "./proxy.ts";

/** Firewalls in front of many providers refuse a request without these. */
export const clientHeaders = { "user-agent": "dstack-cluster", accept: "*/*" } as const;

/** The settings of Node.js's global agents, but without their proxy. */
const agentOptions = { keepAlive: true, timeout: 5_000 };
const directAgents = { plain: new http.Agent(agentOptions), secure: new https.Agent(agentOptions) };

export type RequestOptions = Omit<https.RequestOptions, "headers"> & {
  readonly headers?: http.OutgoingHttpHeaders | undefined;
};

/**
 * A user and a password in the URL are sent as basic authentication, unless the headers have an `authorization`. The
 * request goes through the proxy of `findProxy`, unless the options have an agent. Redirects are not followed.
 */
export function openRequest(url: URL, options: RequestOptions = {}): http.ClientRequest {
  const isSecure = url.protocol === "https:";
  const proxy = findProxy(url);
  const skipsProxy = getProxyVariables(url) !== undefined && proxy === null;
  const request = (isSecure ? https : http).request(url, {
    ...(skipsProxy && { agent: isSecure ? directAgents.secure : directAgents.plain }),
    ...options,
    headers: { ...clientHeaders, ...options.headers },
  });
  if (proxy !== null && options.agent === undefined)
    request.on("error", (error) => nameProxy(error, proxy));
  return request;
}

/** The only connection that a request opens is the one to its proxy, so a failure to open it is the proxy's. */
function nameProxy(error: NodeJS.ErrnoException, proxy: URL): void {
  // If all addresses of a host fail, there is one error for each.
  const causes: readonly NodeJS.ErrnoException[] =
    error instanceof AggregateError ? error.errors : [error];
  const isProxyFault = causes.every(
    ({ code, syscall = "" }) =>
      code === "ERR_PROXY_TUNNEL" || ["connect", "getaddrinfo"].includes(syscall),
  );
  if (!isProxyFault) return;
  // Node.js may repeat the proxy's URL with its password.
  const reasons = causes.map(({ message }) => message.replace(/ via \S+(?=: |$)/, ""));
  error.message = `the proxy ${proxy.origin}: ${reasons.join(", ")}`;
}
