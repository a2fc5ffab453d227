/** A public URL ends at a gateway, and serves no quotes. So `verify` checks the members, and only the URL's name. */
import { UsageError } from "../lib/command.ts";
import type { VerifyOptions } from "./options.ts";
import type { Report } from "./report.ts";

/** An app's or an instance's id, without the port that a member's endpoint has after it. */
const publicUrlPattern = /^https:\/\/[0-9a-f]{40}\./;
const endpointPattern = /^https:\/\/([0-9a-f]{40})-\d+s\.(.+)$/;

/**
 * Calls `verify` with the options. A public URL among them is replaced by its contract, and judged afterwards.
 *
 * @throws UsageError if the caller names no contract for a public URL
 */
export async function withPublicUrl(
  options: VerifyOptions,
  verify: (options: VerifyOptions) => Promise<Report>,
): Promise<Report> {
  const { target = "", contract } = options;
  const url = toOrigin(target);
  if (!publicUrlPattern.test(url)) return await verify(options);
  if (contract === undefined)
    throw new UsageError(`expected --contract ADDRESS, the cluster that ${url} should belong to`);
  const report = await verify({ ...options, target: contract });
  if (listPublicUrls(report).includes(url)) return { ...report, publicUrl: url };
  const reason = "it is not a public URL of this contract's app, or of a member that passes";
  return { ...report, verdict: { ...report.verdict, given: { endpoint: url, reason } } };
}

/** Anyone can put the app's id before a domain, so only the gateways of verified members count. */
function listPublicUrls({ verdict: { cluster, members } }: Report): readonly string[] {
  const appId = cluster.contract.slice(2).toLowerCase();
  return members.flatMap(({ endpoint, passes }) => {
    const [, instanceId, gateway] = endpointPattern.exec(toOrigin(endpoint)) ?? [];
    if (!passes || gateway === undefined) return [];
    return [appId, instanceId].map((id) => `https://${id}.${gateway}`);
  });
}

const toOrigin = (url: string): string => URL.parse(url)?.origin ?? "";
