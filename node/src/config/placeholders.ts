/**
 * The placeholders in `ENDPOINT` and `PEER_ENDPOINT` for values that an operator cannot know. An instance has no id
 * before its first boot, and only its guest agent returns it.
 */

/** 20 bytes of lower-case hex each. */
export type OwnIds = { readonly instanceId: string; readonly appId: string };

const placeholderPattern = /\{(\w*)\}/g;
const knownPlaceholders = ["instanceId", "appId", "gatewayDomain"];
/** As long as real ids, so that an address that is valid with these samples is also valid with real ids. */
const sampleIds: OwnIds = { instanceId: "1".repeat(40), appId: "2".repeat(40) };

export function hasPlaceholders(address: string): boolean {
  return address.search(placeholderPattern) >= 0;
}

export function fillPlaceholders(address: string, { instanceId, appId }: OwnIds): string {
  return address.replaceAll("{instanceId}", instanceId).replaceAll("{appId}", appId);
}

/** The host of a URL in the form used in certificates, while its first labels may still have placeholders. */
export function hostPattern(url: string): string {
  return new URL(url).hostname.replace(/^.*\}[^.]*/, "*");
}

/** Reads an address with placeholders like `read`. Unknown placeholders are not checked here. */
export function withPlaceholders(read: (value: string) => string | undefined) {
  return (value: string): string | undefined => {
    const found = read(fillPlaceholders(value, sampleIds).replaceAll(placeholderPattern, "x"));
    return found
      ?.replaceAll(sampleIds.instanceId, "{instanceId}")
      .replaceAll(sampleIds.appId, "{appId}");
  };
}

type Environment = Readonly<Record<string, string | undefined>>;
const addresses = ["ENDPOINT", "PEER_ENDPOINT"] as const;

/** Fills in the gateway's domain, which the environment contains. */
export function withGatewayDomain(set: Environment): Environment {
  const { GATEWAY_DOMAIN: domain } = set;
  if (domain === undefined || readDomain(domain) === undefined) return set;
  const filled = addresses.flatMap((name) => {
    const address = set[name]?.replaceAll("{gatewayDomain}", domain);
    return address === undefined ? [] : [[name, address]];
  });
  return { ...set, ...Object.fromEntries(filled) };
}

/** The problems with placeholders that `withGatewayDomain` has not filled. */
export function findPlaceholderProblems(set: Environment): readonly string[] {
  const { GATEWAY_DOMAIN: domain } = set;
  return addresses.flatMap((name) => {
    const names = new Set(
      [...(set[name] ?? "").matchAll(placeholderPattern)].map(([, word = ""]) => word),
    );
    return [...names].flatMap((word) => {
      if (!knownPlaceholders.includes(word)) {
        const expected = knownPlaceholders.map((one) => `{${one}}`).join(" or ");
        return [`${name}: has {${word.slice(0, 32)}}, which nothing fills; expected ${expected}`];
      }
      const isMissing = word === "gatewayDomain" && domain === undefined;
      return isMissing
        ? [`GATEWAY_DOMAIN: not set; expected a domain, as ${name} has {${word}}`]
        : [];
    });
  });
}

export function readDomain(value: string): string | undefined {
  return /^(?:[a-z0-9-]+\.)*[a-z0-9-]+$/.test(value) && value.length <= 128 ? value : undefined;
}
