/** The addresses in etcd's member list, to which clients such as Patroni connect after their first call. */
import { isLoopbackHost } from "../../runtime/network/addresses.ts";
import type { Tunnel } from "../tunnelProtocol.ts";

type Member = { readonly name: string; readonly endpoint: string };

/**
 * A client behind `connect` cannot use the members' own addresses, so every member is listed with that of `connect`.
 *
 * Members in containers register the loopback ports that their machine publishes. A client in another container cannot
 * reach those. It is recognised by calling a port that no member has registered, at an address that is not loopback. It
 * gets the members' names with that port, which Compose resolves.
 *
 * @param host the request's Host header, or gRPC's authority
 */
export function chooseClientUrl(
  members: readonly Member[],
  host: string | undefined,
  tunnel: Tunnel | null = null,
): (member: Member) => string {
  if (tunnel !== null) {
    // Some gRPC clients send a name of their own, which is not an address.
    const isAddress = host !== undefined && /^([\w.-]+|\[[\da-f:.]+\]):\d{1,5}$/i.test(host);
    return () => `http://${isAddress ? host : `127.0.0.1:${tunnel.port}`}`;
  }
  const called = URL.parse(`http://${host ?? "localhost"}`);
  const isInside =
    called !== null &&
    called.port !== "" &&
    !isLoopbackHost(called.hostname) &&
    members
      .map(({ endpoint }) => URL.parse(endpoint))
      .every((url) => url !== null && isLoopbackHost(url.hostname) && url.port !== called.port);
  return ({ name, endpoint }) =>
    isInside ? `${new URL(endpoint).protocol}//${name}:${called.port}` : endpoint;
}
