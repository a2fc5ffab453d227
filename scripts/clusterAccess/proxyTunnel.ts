/** Connects through an HTTP proxy with CONNECT. TLS then runs inside the tunnel, so the proxy can neither read nor answer. */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { unescape as percentDecoded } from "node:querystring";
import { openRequest } from "../../node/src/lib/httpRequest.ts";
import { getPort, getServerName } from "../../node/src/lib/proxy.ts";
import { describeError } from "../lib/failure.ts";

/** @throws Error that names the proxy, with the system's error code if the proxy is unreachable */
export async function openTunnel(proxy: URL, target: URL, signal?: AbortSignal): Promise<Socket> {
  const authority = `${target.hostname}:${getPort(target)}`;
  const { origin, username, password } = proxy;
  const login = Buffer.from(percentDecoded(`${username}:${password}`)).toString("base64");
  const request = openRequest(new URL(origin), {
    method: "CONNECT",
    path: authority,
    headers: {
      host: authority,
      ...(username + password !== "" && { "proxy-authorization": `Basic ${login}` }),
    },
    // Otherwise Node.js would expect the proxy's certificate to name the host of the header.
    servername: getServerName(proxy),
    agent: false,
    signal,
  });
  const { statusCode = 0, socket } = await new Promise<IncomingMessage>((resolve, reject) => {
    request.once("connect", resolve).on("error", reject).end();
  }).catch((cause: NodeJS.ErrnoException) => {
    const error = new Error(`the proxy ${origin}: ${describeError(cause)}`, { cause });
    throw Object.assign(error, { code: cause.code });
  });
  if (statusCode >= 200 && statusCode < 300) return socket;
  socket.destroy();
  throw new Error(
    `the proxy ${origin} responded with status ${statusCode} for ${authority}; ${adviseOnProxy(statusCode, "HTTPS_PROXY")}`,
  );
}

/** Some proxies respond to a wrong password with 401. */
export function adviseOnProxy(status: number, variable: string): string {
  return status === 401 || status === 407
    ? `expected its user and password in ${variable}`
    : "check that the host is running, and add it to NO_PROXY if it needs no proxy";
}
