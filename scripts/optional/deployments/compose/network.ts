/** Turns a service's `ports`, `networks` and names into a deployment's settings. */
import { listNetworks, readHostNames } from "./hostNames.ts";
import { needsPrivileges } from "./otherKeys.ts";
import type { ComposeFile, Findings, Service } from "./schema.ts";

export function readNetwork(file: ComposeFile, name: string, service: Service, findings: Findings) {
  const { network_mode: mode } = service;
  if (mode === "host") findings.refuse("network_mode", `with host, ${needsPrivileges}`);
  else if (mode !== undefined && !["none", "bridge"].includes(mode)) {
    const reason = "services may run on different members. Remove it, and use their names as hosts";
    findings.refuse("network_mode", `${mode} is not possible, because ${reason}`);
  }
  const neighbours = Object.entries(file.services ?? {}).flatMap(([otherName, other]) =>
    otherName !== name && other.network_mode === undefined ? other : [],
  );
  const networks = listNetworks(service);
  const isLinked = mode === undefined && neighbours.length > 0;
  if (isLinked && file.name === undefined) {
    findings.note("Services do not find each other by name, because the file has no `name`");
  }
  const isApart = (other: Service) => !listNetworks(other).some((each) => networks.includes(each));
  if (isLinked && neighbours.some(isApart)) {
    findings.note("`networks` do not keep services apart: the whole project shares one network");
  }
  const hasHostNames = isLinked && file.name !== undefined;
  const expose = (service.expose ?? []).flatMap((port) => /^(\d+)(\/tcp)?$/.exec(port)?.[1] ?? []);
  return {
    ports: readPorts(service, findings),
    egress: mode !== "none" && networks.some((each) => file.networks?.[each]?.internal !== true),
    ...(hasHostNames && { hostNames: readHostNames(file, name, findings) }),
    ...(hasHostNames && expose.length > 0 && { expose: expose.map(Number) }),
  };
}

function readPorts({ ports = [] }: Service, findings: Findings) {
  const seen = new Set<number>();
  return ports.flatMap(({ target = 0, published = "0", protocol = "tcp", host_ip: address }) => {
    const refuse = (reason: string) => {
      findings.refuse("ports", reason);
      return [];
    };
    const isAlsoTcp = ports.some((port) => port.target === target && port.protocol === "tcp");
    if (protocol !== "tcp" && isAlsoTcp) {
      findings.note(`Port ${target} is open only for TCP, not for ${protocol.toUpperCase()}`);
      return [];
    }
    if (protocol !== "tcp") return refuse(`members forward only TCP. Remove ${target}/${protocol}`);
    if (!/^\d*$/.test(published)) {
      return refuse(`expected one port instead of ${published}, or none for any free port`);
    }
    if (address !== undefined && !["0.0.0.0", "::"].includes(address)) {
      return refuse(
        `${target} would be open at the member's own address, not only at ${address}. ` +
          "Remove the address, or the port: the project's services reach each other without it",
      );
    }
    if (seen.has(target)) return refuse(`${target} is published twice. Keep one of the two`);
    seen.add(target);
    return { port: target, published: Number(published) || null };
  });
}
