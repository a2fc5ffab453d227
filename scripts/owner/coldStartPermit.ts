/** The permit for one cold start without some members (protocol.md, 10.13). */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { readNewestBlock } from "../../node/src/chain/contract/contractReader.ts";
import { createTokenNameFinder } from "../../node/src/chain/contract/tokenNames.ts";
import { contractRevision } from "../../node/src/chain/contract/version.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { createMemberNames, listNames } from "../../node/src/runtime/contract/memberNames.ts";
import { fetchMemberState } from "../deploy/cvms/memberState.ts";
import { findFormerWallet } from "../deploy/plan/formerMembers.ts";
import type { Step } from "../deploy/plan/planTypes.ts";
import type { Address } from "../deploymentState/deployment.ts";
import { UsageError } from "../lib/command.ts";
import { printError } from "../lib/terminal.ts";
import { createViemActions } from "../lib/viem.ts";

export type PermitRequest = {
  readonly contract: Address;
  /** The owner or the guardian. */
  readonly sender: Address;
  /** Names or wallet addresses. None withdraws the permit. */
  readonly members: readonly string[];
};

type NamedMember = {
  /** null for a former member. */
  readonly slot: number | null;
  readonly wallet: Address;
  readonly name: string;
  /** A former member has none. */
  readonly endpoint?: string;
};

type ActiveMember = NamedMember & {
  /** The name, the name of its token id, and its wallet, in lower case. */
  readonly aliases: readonly string[];
};

const byWallets = AbiFunction.fromAbi(membershipAbi, "permitColdStartWithout");
const permitGas = { base: 120_000n, perMember: 35_000n };
const nameSearchMsMax = 20_000;
const wayOut =
  "restart the remaining members once with COLD_START=majority, as " +
  "docs/operate/recover.md#permits-for-a-cold-start describes";

/**
 * A permit that exists is sent again, which renews it.
 * @throws UsageError
 */
export async function planColdStartPermit(
  rpc: Endpoint,
  { contract, sender, members: requested }: PermitRequest,
): Promise<readonly Step[]> {
  if ((await contractRevision(rpc, contract)) < 2)
    throw new UsageError(`${contract} is too old for permits: ${wayOut}`);
  const absent = requested.length === 0 ? [] : await findAbsent(rpc, contract, requested);
  const data = AbiFunction.encodeData(byWallets, [absent.map(({ wallet }) => wallet)]);
  const what =
    absent.length === 0
      ? "withdraw the permit for a cold start"
      : `permit one cold start without ${formatNames(absent)}`;
  await Promise.all(absent.map(warnIfResponding));
  const gas = permitGas.base + permitGas.perMember * BigInt(absent.length);
  return [{ what, by: sender, to: contract, data, value: 0n, gas }];
}

/** Such a member is not left out, so the operator has probably named the wrong one. */
async function warnIfResponding({ name, wallet, endpoint }: NamedMember): Promise<void> {
  if (endpoint === undefined || (await fetchMemberState(endpoint)).wallet !== wallet) return;
  printError(
    `warning: ${name} responds, so it is not lost: expected the members for which /health says that the cluster waits`,
  );
}

/** @throws UsageError if a member is unknown, or if the others are not a quorum */
async function findAbsent(
  rpc: Endpoint,
  contract: Address,
  requested: readonly string[],
): Promise<readonly NamedMember[]> {
  const members = await readMembers(rpc, contract);
  const byWallet = new Map<Address, NamedMember>();
  for (const text of requested) {
    const member = await findMember(rpc, contract, members, text);
    byWallet.set(member.wallet, member);
  }
  const absent = [...byWallet.values()];
  const active = absent.filter(({ slot }) => slot !== null);
  const quorum = quorumSize(members.length);
  if (members.length - active.length >= quorum) return absent;
  throw new UsageError(
    `a cold start needs ${quorum} of the ${members.length} members, so it cannot go without ${formatNames(active)}: ` +
      "bring a member back, or recover from a backup, as docs/operate/recover.md describes",
  );
}

async function findMember(
  rpc: Endpoint,
  contract: Address,
  members: readonly ActiveMember[],
  text: string,
): Promise<NamedMember> {
  const member = members.find(({ aliases }) => aliases.includes(text.toLowerCase()));
  if (member !== undefined) return member;
  const wallet = await findFormerWallet(rpc, contract, text);
  if (wallet !== null && !members.some((active) => active.wallet === wallet))
    return { slot: null, wallet, name: text };
  const names = members.map(({ name }) => name).join(", ");
  throw new UsageError(
    `${text} is not a member: expected one of ${names}, or the wallet address of a member or of a removed one. Once a removed member's token has a new node, its name works only with an endpoint that returns old events`,
  );
}

function formatNames(members: readonly NamedMember[]): string {
  return listNames(members.map(({ name }) => name));
}

async function readMembers(rpc: Endpoint, contract: Address): Promise<readonly ActiveMember[]> {
  const read = { address: contract, abi: membershipAbi, functionName: "cluster" } as const;
  const { members } = await createViemActions(rpc).readContract(read);
  const names = createMemberNames();
  const records = members.map(({ wallet, tokenId }) => ({ id: wallet.toLowerCase(), tokenId }));
  names.onView({ members: records, pending: [] });
  const search = {
    tokenIds: members.map(({ tokenId }) => tokenId),
    newestBlock: (await readNewestBlock(rpc)).number,
    onName: names.add,
    signal: AbortSignal.timeout(nameSearchMsMax),
  };
  // Members whose names are not found can still be given by token or wallet.
  await createTokenNameFinder(rpc, contract)(search).catch(() => undefined);
  return members.map(({ slot, tokenId, wallet, endpoint }) => {
    const name = names.forToken(tokenId);
    const aliases = [name, `token-${tokenId}`, wallet].map((alias) => alias.toLowerCase());
    return { slot, wallet: wallet.toLowerCase() as Address, name, aliases, endpoint };
  });
}
