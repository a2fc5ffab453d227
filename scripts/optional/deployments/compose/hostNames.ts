/**
 * Finds the names under which the other services reach a service.
 *
 * Under Compose a name can mean different services to different callers, through `links` or separate networks. Here
 * the whole project shares its names, so such a name is refused: its connections would go to either service.
 */
import type { ComposeFile, Findings, Service } from "./schema.ts";

type NameUse = {
  readonly service: string;
  readonly name: string;
  /** The networks on which the name holds; null if it holds only for a service with `links`. */
  readonly networks: string | null;
};

export function listNetworks({ networks = {} }: Service): readonly string[] {
  const names = Object.keys(networks);
  return names.length === 0 ? ["default"] : names;
}

export function readHostNames(file: ComposeFile, name: string, findings: Findings): string[] {
  const services = Object.entries(file.services ?? {});
  const uses = services.flatMap(([service, settings]) => listUses(service, settings));
  const own = uses.filter(({ service }) => service === name);
  const others = uses.filter(({ service }) => service !== name);
  for (const use of own) {
    // An alias that several services have on the same networks spreads connections under Compose too.
    const rival = others.find(
      (other) =>
        isSameName(other.name, use.name) &&
        (use.networks === null || use.networks !== other.networks),
    );
    if (rival === undefined) continue;
    findings.refuse(
      use.networks === null ? "links" : "networks",
      `the name ${use.name} also leads to ${rival.service}, and a project's names hold for all its ` +
        "services. Give one of them another name",
    );
  }
  const names = own.map((use) => use.name);
  const hostname = file.services?.[name]?.hostname;
  if (hostname === undefined) return [...new Set(names)];
  // Services often share a `hostname` without meaning to share their callers.
  const isTaken =
    others.some((other) => isSameName(other.name, hostname)) ||
    services.some(([other, settings]) => other !== name && isSameName(settings.hostname, hostname));
  if (isTaken)
    findings.note(`The hostname ${hostname} is not unique, so callers cannot rely on it`);
  return [...new Set(isTaken ? names : [...names, hostname])];
}

const isSameName = (a: string | undefined, b: string) => a?.toLowerCase() === b.toLowerCase();

/** The service's own names, and those that its `links` give to others. */
function listUses(service: string, settings: Service): readonly NameUse[] {
  const networks = listNetworks(settings).toSorted();
  const findAliases = (network: string) => settings.networks?.[network]?.aliases ?? [];
  const ownNames = [service, settings.container_name].filter((name) => name !== undefined);
  return [
    ...ownNames.map((name) => ({ service, name, networks: networks.join() })),
    ...networks.flatMap(findAliases).map((name) => ({
      service,
      name,
      networks: networks.filter((network) => findAliases(network).includes(name)).join(),
    })),
    ...(settings.links ?? []).flatMap((link) => {
      const [target = "", name] = link.split(":");
      return name === undefined ? [] : { service: target, name, networks: null };
    }),
  ];
}
