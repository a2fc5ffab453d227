/**
 * Finds each member's wallet. A node gets its wallet from dstack's KMS at its first boot, and reports it at `/status`
 * from then on. An impostor that responds at that URL gains only a little gas, and a token that is useless without keys
 * from the KMS.
 */
import { join } from "node:path";
import { z } from "zod";
import {
  fillPlaceholders,
  findPlaceholderProblems,
  hasPlaceholders,
  withGatewayDomain,
} from "../../../node/src/config/placeholders.ts";
import { type Address, address, type Deployment } from "../../deploymentState/deployment.ts";
import { resolveEnvironment } from "../../deploymentState/files.ts";
import { UsageError } from "../../lib/command.ts";
import { createNodeClient } from "../../verify/node.ts";

/** By the members' names: a wallet (0x and 40 hex digits) or an instance id (without 0x). */
export type MemberIdentifiers = Readonly<Record<string, string>>;
export type Wallets = {
  /** For a node that does not report its wallet, the wallet that was known before. */
  readonly members: Deployment["members"];
  /** Why some nodes did not report their wallets, by the members' names. */
  readonly unknown: Readonly<Record<string, string>>;
};

type WalletLookup = { readonly wallet: Address } | { readonly reason: string };

const responseTimeoutMs = 5_000;
const statusSchema = z.object({
  node: z.object({ wallet: address.nullable() }),
  waitingFor: z.string().optional(),
});

/** @throws UsageError if two members have one wallet */
export async function findWallets(
  folder: string,
  deployment: Deployment,
  identifiers: MemberIdentifiers,
): Promise<Wallets> {
  const lookups = await Promise.all(
    Object.entries(deployment.members).map(
      async ([name, knownWallet]): Promise<[string, WalletLookup]> => {
        const { [name]: identifier } = identifiers;
        if (identifier?.startsWith("0x")) return [name, { wallet: identifier as Address }];
        if (identifier === undefined && knownWallet !== null)
          return [name, { wallet: knownWallet }];
        const location = await resolveMemberUrl(folder, deployment, name, identifier);
        return [name, "reason" in location ? location : await fetchWallet(location.url)];
      },
    ),
  );
  const wallets = lookups.map(([name, lookup]) => {
    return [name, "wallet" in lookup ? lookup.wallet : (deployment.members[name] ?? null)];
  });
  const reasons = lookups.flatMap(([name, lookup]) =>
    "reason" in lookup ? [[name, lookup.reason]] : [],
  );
  const members = Object.fromEntries(wallets);
  requireDistinct(members);
  return { members, unknown: Object.fromEntries(reasons) };
}

/** Each member needs its own wallet, because a second token for the same wallet would never count. */
function requireDistinct(members: Deployment["members"]): void {
  const names = new Map<Address, string>();
  for (const [name, wallet] of Object.entries(members)) {
    if (wallet === null) continue;
    const otherName = names.get(wallet);
    if (otherName !== undefined) {
      throw new UsageError(
        `${otherName} and ${name} have the same wallet, ${wallet}: use --member to give one of them a different wallet`,
      );
    }
    names.set(wallet, name);
  }
}

/** Derives the member's URL from its environment, if that is possible. */
async function resolveMemberUrl(
  folder: string,
  { contract, gateway }: Deployment,
  name: string,
  instanceId: string | undefined,
): Promise<{ readonly url: string } | { readonly reason: string }> {
  const environment = withGatewayDomain(await resolveEnvironment(folder, name, gateway));
  const { ENDPOINT = "" } = environment;
  const ids = { instanceId: instanceId ?? "{instanceId}", appId: contract?.slice(2) ?? "{appId}" };
  const url = fillPlaceholders(ENDPOINT, ids);
  if (url !== "" && !hasPlaceholders(url)) return { url };
  if (instanceId === undefined) return { reason: "its CVM is not known yet" };
  const [problem = "ENDPOINT: not set"] = findPlaceholderProblems(environment);
  return { reason: `${join(folder, `${name}.env`)} does not give its URL: ${problem}` };
}

async function fetchWallet(url: string): Promise<WalletLookup> {
  const status = await createNodeClient(url, responseTimeoutMs).fetchJson(statusSchema, "/status");
  if (status.kind === "none")
    return { reason: `${url} does not report its wallet: ${status.reason}` };
  const { node, waitingFor = "its guest agent" } = status.value;
  if (node.wallet === null)
    return { reason: `${url} has no wallet yet: it is waiting for ${waitingFor}` };
  return { wallet: node.wallet };
}
