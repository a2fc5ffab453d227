/**
 * The URL for clients of a port that a member publishes: the member's own host, with another port.
 *
 * dstack's gateway has the port in the name, and terminates TLS itself unless an `s` follows it:
 * `https://INSTANCE-8080s.GATEWAY` becomes `https://INSTANCE-PORT.GATEWAY`.
 */
export function publishedUrl(endpoint: string, port: number): string {
  const { hostname, port: gatewayPort } = new URL(endpoint);
  const [, instance, domain] = /^([0-9a-f]{40})(?:-\d+[sg]?)?\.(.+)$/.exec(hostname) ?? [];
  return instance === undefined
    ? `http://${hostname}:${port}`
    : `https://${instance}-${port}.${domain}${gatewayPort && `:${gatewayPort}`}`;
}

/**
 * Refuses to publish a port that belongs to a member. A member that is down needs its port when it returns, and a
 * workload that took the port would also receive that member's clients.
 *
 * @param endpoint the URL of the member that publishes the ports
 * @param addresses all members' addresses, each as `host:port`
 * @throws Error with the port that belongs to a member
 */
export function requireNotMemberPort(
  endpoint: string,
  published: readonly number[],
  addresses: readonly string[],
): void {
  const conflictingPort = published.find((port) =>
    addresses.includes(new URL(publishedUrl(endpoint, port)).host),
  );
  if (conflictingPort === undefined) return;
  throw new Error(
    `port ${conflictingPort} is a member's own: expected another one in ports.published`,
  );
}

/** Whether the URL has a loopback host, so that only this machine can reach it. */
export function isThisMachine(url: string | null): boolean {
  return url !== null && ["127.0.0.1", "localhost", "[::1]"].includes(new URL(url).hostname);
}
