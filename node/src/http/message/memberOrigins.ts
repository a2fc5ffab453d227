/** The origins of the members' consoles. A console sends its requests to another member while its own node is down. */
import type { LiveReport } from "../../runtime/api/liveReport.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";

/** Any client can cause a check before it is rate-limited, so the report is not made for each request. */
const cacheMs = 1_000;

export function createMemberOriginCheck(
  service: Pick<NodeApi, "live">,
): (origin: string) => boolean {
  let origins: readonly string[] = [];
  let expiryMs = Number.NEGATIVE_INFINITY;
  return (origin) => {
    if (performance.now() >= expiryMs) {
      origins = listAdmittedOrigins(service.live());
      expiryMs = performance.now() + cacheMs;
    }
    return origins.includes(origin);
  };
}

function listAdmittedOrigins({ members, contract }: LiveReport): readonly string[] {
  const admitted = (members ?? []).filter(
    ({ role, attestation, slot }) =>
      role !== "pending" && attestation !== "refused" && !contract?.revoked.includes(slot),
  );
  return admitted.flatMap(({ endpoint }) => {
    const url = URL.parse(endpoint);
    // Other schemes have the origin "null", which any sandboxed page sends too.
    if (url === null || !/^https?:$/.test(url.protocol)) return [];
    if (url.hostname !== "127.0.0.1") return url.origin;
    return [url.origin, url.origin.replace(url.hostname, "localhost")];
  });
}
