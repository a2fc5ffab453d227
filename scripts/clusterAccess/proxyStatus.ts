/** Explains an error response without JSON. Members respond with JSON, so a proxy or another server has sent it. */
import { findProxy } from "../../node/src/lib/proxy.ts";
import { adviseOnProxy } from "./proxyTunnel.ts";
import { unavailableStatuses } from "./request.ts";

/** The statuses with which a proxy refuses a request that it has not passed on. */
export const refusalStatuses = [401, 403, 407, 413];

/** @returns null if nothing points to a proxy */
export function explainProxyStatus(url: URL, status: number, sentBytes: number): string | null {
  if (status === 413) {
    const size = `${Math.ceil(sentBytes / 1_048_576)} MiB`;
    return `a proxy refuses a request of ${sentBytes} bytes; expected it to allow at least ${size}, which in nginx is client_max_body_size`;
  }
  // With TLS, the proxy of the variables cannot respond once its tunnel is open.
  const proxy = url.protocol === "http:" ? findProxy(url) : null;
  if (proxy !== null)
    return `the request went through the proxy ${proxy.origin}; ${adviseOnProxy(status, "HTTP_PROXY")}`;
  if (refusalStatuses.includes(status)) {
    return url.password === ""
      ? "a proxy refuses access; if it needs a password, put user:password@ into its URL"
      : "a proxy refuses access with this user and password";
  }
  return unavailableStatuses.includes(status) ? "a proxy cannot reach the member" : null;
}
