/** The addresses in etcd's member list, to which clients such as Patroni connect after their first call. */
import { isLoopbackHost } from "../../runtime/network/addresses.ts";

type Member = { readonly name: string; readonly endpoint: string };

/**
 * Members in containers register the loopback ports that their machine publishes. A client in another container cannot
 * reach those. It is recognised by calling a port that no member has registered, at an address that is not loopback. It
 * gets the members' names with that port, which Compose resolves.
 *
 * @param host the request's Host header, or gRPC's authority
 */
export function chooseClientUrl(
  members: readonly Member[],
  host: string | undefined,
): (member: Member) => string {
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
