/**
 * The file that Phala Cloud measures on dstack 0.6. The service fills in every field that a request leaves out, so this
 * file has them all, and its hash is known beforehand.
 *
 * It follows the service as of November 2026: Phala-Network/phala-cloud 155f024b, js/src/utils/get_compose_hash.ts, and
 * Phala-Network/phala-docs b0f7a383, phala-cloud/networking/gateway-port-policy.mdx.
 */

import { z } from "zod";
import { computeComposeHash, parseAppCompose } from "./composeHash.ts";
import { listNodePorts, type PortPolicy, portPolicySchema } from "./gatewaySettings.ts";
import { parseMeasuredCompose } from "./measuredCompose.ts";
import { toProviderFile } from "./providerFile.ts";

/** Phala Cloud reads a CVM's state there, and adds this port to a policy that lacks it. */
const guestAgentPort = 8090;

const composeSchema = z.object({
  services: z.record(z.string(), z.object({ environment: z.unknown().optional() })),
});

/**
 * @param appCompose must have the gateway on
 * @param kmsCaKey the guest takes its keys only from the KMS with this CA key
 */
export function toPhalaFile(appCompose: string, kmsCaKey: string): string {
  const fields = parseAppCompose(Buffer.from(appCompose));
  const changes = {
    manifest_version: "3",
    name: "",
    features: ["kms", "tproxy-net"],
    tproxy_enabled: true,
    key_provider: "kms",
    key_provider_id: kmsCaKey,
    init_script: [],
    storage_fs: "zfs",
    port_policy: choosePortPolicy(fields),
  };
  return toProviderFile(appCompose, { layout: "compact", changes });
}

/**
 * The hashes that a CVM of phala.sh may have. `phala deploy` sends no health checks, and usually no port policy. The
 * service then restricts the ports, unless services share a network.
 */
export function listManualHashes(appCompose: string, kmsCaKey: string): readonly string[] {
  const file = toPhalaFile(appCompose, kmsCaKey);
  const fields = parseAppCompose(Buffer.from(appCompose));
  const policy = choosePortPolicy(fields);
  const policies = "port_policy" in fields ? [policy] : [{ ...policy, restrict_mode: true }, null];
  const files = policies.map((port_policy) =>
    toProviderFile(file, { layout: "compact", changes: { port_policy, requirements: null } }),
  );
  return [file, ...files].map((text) => `0x${computeComposeHash(Buffer.from(text))}`);
}

/**
 * A node that runs alone needs only its own ports. Otherwise the gateway forwards whatever is published, as it does on
 * other hosts, because deployments publish their ports at run time.
 */
function choosePortPolicy(fields: Readonly<Record<string, unknown>>): PortPolicy {
  const { port_policy: own, docker_compose_file: composeFile } = fields;
  if (own !== undefined) return portPolicySchema.parse(own);
  const [node, ...others] = Object.values(
    composeSchema.parse(parseMeasuredCompose(String(composeFile))).services,
  );
  const variables = Object(node?.environment);
  const { DOCKER_SOCKET = "", FRONT_PORTS = "" } = variables;
  const ports = [...listNodePorts(variables), guestAgentPort].toSorted((a, b) => a - b);
  return {
    ports: ports.map((port) => ({ port, pp: false })),
    restrict_mode: others.length === 0 && DOCKER_SOCKET === "" && FRONT_PORTS === "",
  };
}
