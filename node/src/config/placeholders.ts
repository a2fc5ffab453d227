/**
 * The placeholders in `ENDPOINT` and `PEER_ENDPOINT` for values that an operator cannot know in advance. An instance
 * has no id before its first boot, and the id is available only from its guest agent.
 */

/** 20 bytes of lower-case hex each. */
export type OwnIds = { readonly instanceId: string; readonly appId: string };

const placeholderPattern = /\{(\w*)\}/g;
const knownPlaceholders = ["instanceId", "appId", "gatewayDomain"];
/**
 * These samples have the same length as real ids, so an address that is valid with them is also valid with real ids.
 */
const sampleIds: OwnIds = { instanceId: "1".repeat(40), appId: "2".repeat(40) };

export function hasPlaceholders(address: string): boolean {
  return address.search(placeholderPattern) >= 0;
}

export function fillPlaceholders(address: string, { instanceId, appId }: OwnIds): string {
  return address.replaceAll("{instanceId}", instanceId).replaceAll("{appId}", appId);
}

/**
 * Returns a URL's host name for use in a certificate. Leading labels that still contain placeholders become a wildcard.
 */
export function hostPattern(url: string): string {
  return new URL(url).hostname.replace(/^.*\}[^.]*/, "*");
}

/**
 * Wraps the parser `read` so that it accepts an address with placeholders. Unknown placeholders are not checked here.
 */
export function withPlaceholders(read: (value: string) => string | undefined) {
  return (value: string): string | undefined => {
    const parsed = read(fillPlaceholders(value, sampleIds).replaceAll(placeholderPattern, "x"));
    return parsed
      ?.replaceAll(sampleIds.instanceId, "{instanceId}")
      .replaceAll(sampleIds.appId, "{appId}");
  };
}

type Environment = Readonly<Record<string, string | undefined>>;
const addressVariables = ["ENDPOINT", "PEER_ENDPOINT"] as const;

/** Replaces `{gatewayDomain}` in the addresses with the value of `GATEWAY_DOMAIN`. */
export function withGatewayDomain(environment: Environment): Environment {
  const { GATEWAY_DOMAIN: domain } = environment;
  if (domain === undefined || readDomain(domain) === undefined) return environment;
  const filled = addressVariables.flatMap((name) => {
    const address = environment[name]?.replaceAll("{gatewayDomain}", domain);
    return address === undefined ? [] : [[name, address]];
  });
  return { ...environment, ...Object.fromEntries(filled) };
}

/** The problems with placeholders that `withGatewayDomain` has not filled. */
export function findPlaceholderProblems(environment: Environment): readonly string[] {
  const { GATEWAY_DOMAIN: domain } = environment;
  return addressVariables.flatMap((name) => {
    const names = new Set(
      [...(environment[name] ?? "").matchAll(placeholderPattern)].map(([, word = ""]) => word),
    );
    return [...names].flatMap((word) => {
      if (!knownPlaceholders.includes(word)) {
        const expected = knownPlaceholders.map((placeholder) => `{${placeholder}}`).join(" or ");
        return [
          `${name}: has {${word.slice(0, 32)}}, which is not a known placeholder; expected ${expected}`,
        ];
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
