/** The URLs under which a deployment serves `PUBLIC_ROUTES`, and a trial of each. */
import { setTimeout as pause } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { z } from "zod";
import { decodeCertificates } from "../../node/src/lib/pem.ts";
import { parseFile } from "../../node/src/lib/textFile.ts";
import { get } from "../clusterAccess/request.ts";
import type { Deployment } from "../deploymentState/deployment.ts";
import { describeError } from "../lib/failure.ts";
import { readJson } from "../lib/readJson.ts";
import { splitList } from "../verify/audit/settings.ts";

export type UrlTrial = {
  readonly url: string;
  /** How many of the trial's calls have reached a member. */
  readonly responseCount: number;
  /** The members that have responded; none unless `GET /status` is public. */
  readonly members: readonly string[];
  /** Why a call has failed, if one has. */
  readonly problem: string | null;
};

type Cluster = Pick<Deployment, "values"> & { readonly contract: string };

/** The gateway takes the member that accepts first, so one call says little. */
const callCount = 20;
const callEveryMs = 100;
const callTimeoutMs = 5_000;
const statusSchema = z.object({ node: z.object({ wallet: z.string() }) });

export function listPublicRoutes({
  values: { PUBLIC_ROUTES = "" },
}: Pick<Cluster, "values">): readonly string[] {
  return splitList(PUBLIC_ROUTES);
}

/**
 * @param gateways each member's domain, perhaps with a port. A gateway leads only to the members behind it
 * @returns first the URL with the most members. The order in which they have registered does not matter
 */
export function listPublicUrls(cluster: Cluster, gateways: readonly string[]): readonly string[] {
  if (listPublicRoutes(cluster).length === 0) return [];
  const appId = cluster.contract.slice(2).toLowerCase();
  return [...Map.groupBy(gateways.toSorted(), (gateway) => gateway)]
    .toSorted(([, some], [, others]) => others.length - some.length)
    .map(([gateway]) => `https://${appId}.${gateway}`);
}

/** A command for each listed route that needs neither a parameter nor a body. */
export function formatCurlCommands(
  cluster: Pick<Cluster, "values">,
  url: string,
  curl = "curl",
): readonly string[] {
  return listPublicRoutes(cluster).flatMap((route) => {
    if (route === "POST /increment") return `  ${curl} -X POST ${url}/increment`;
    return /^GET [^:{]*$/.test(route) ? `  ${curl} ${url}${route.slice("GET ".length)}` : [];
  });
}

/** Calls the URL as curl would, and writes nothing. @param caFile in place of the usual authorities */
export async function tryPublicUrl(
  url: string,
  wallets: Deployment["members"],
  caFile: string | undefined,
): Promise<UrlTrial> {
  const secureContext = caFile
    ? createSecureContext({ ca: parseFile(caFile, decodeCertificates) })
    : undefined;
  const calls = await Promise.allSettled(
    Array.from({ length: callCount }, async (_, index) => {
      await pause(index * callEveryMs);
      const { text } = await get(`${url}/status`, callTimeoutMs, { pin: null, secureContext });
      const status = readJson(text, statusSchema);
      return status.ok ? status.value.node.wallet : null;
    }),
  );
  const seen = calls.flatMap((call) => (call.status === "fulfilled" ? [call.value] : []));
  const failure = calls.find((call) => call.status === "rejected");
  return {
    url,
    responseCount: seen.length,
    members: Object.keys(wallets).filter((name) => seen.includes(wallets[name] ?? "")),
    problem: failure === undefined ? null : describeError(failure.reason),
  };
}

export function formatUrlTrial({ url, responseCount, members, problem }: UrlTrial): string {
  const who = members.length === 0 ? "" : `, from ${members.join(", ")}`;
  const failure = problem === null ? "" : `; the others failed: ${problem}`;
  return `  ${url}  ${responseCount} of ${callCount} test calls got a response${who}${failure}`;
}
