/** The owner's permit for one cold start without some members (protocol.md, 10.13). */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { readNewestBlock } from "../../../node/src/chain/contract/contractReader.ts";
import { createTokenNameFinder } from "../../../node/src/chain/contract/tokenNames.ts";
import { contractRevision } from "../../../node/src/chain/contract/version.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { createMemberNames, listNames } from "../../../node/src/runtime/contract/memberNames.ts";
import { UsageError } from "../../lib/command.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Address } from "./deployment.ts";
import type { Step } from "./planTypes.ts";

export type PermitRequest = {
  readonly contract: Address;
  readonly owner: Address;
  /** Names or wallet addresses. None withdraws the permit. */
  readonly members: readonly string[];
};

type NamedMember = {
  readonly slot: number;
  readonly name: string;
  /** The name, the name of its token id, and its wallet, in lower case. */
  readonly aliases: readonly string[];
};

const permitFunction = AbiFunction.fromAbi(membershipAbi, "permitColdStart");
const permitGas = 120_000n;
const nameSearchMsMax = 20_000;

/**
 * @returns no step if there is no permit to withdraw. A permit that exists is sent again, which renews it.
 * @throws UsageError
 */
export async function planColdStartPermit(
  rpc: Endpoint,
  { contract, owner, members: requested }: PermitRequest,
): Promise<readonly Step[]> {
  if ((await contractRevision(rpc, contract)) === 0) {
    throw new UsageError(
      `${contract} was deployed before contracts had permits: restart the remaining members with COLD_START=majority`,
    );
  }
  const toStep = (what: string, slots: bigint): Step => {
    const data = AbiFunction.encodeData(permitFunction, [slots]);
    return { what, by: owner, to: contract, data, value: 0n, gas: permitGas };
  };
  if (requested.length === 0) {
    const read = {
      address: contract,
      abi: membershipAbi,
      functionName: "coldStartPermit",
    } as const;
    const permitted = await createViemActions(rpc).readContract(read);
    return permitted === 0n ? [] : [toStep("withdraw the permit for a cold start", 0n)];
  }
  const members = await readMembers(rpc, contract);
  const absent = [...new Set(requested.map((text) => findMember(members, text)))];
  const names = listNames(absent.map(({ name }) => name));
  const quorum = quorumSize(members.length);
  if (members.length - absent.length < quorum) {
    throw new UsageError(
      `a cold start needs ${quorum} of the ${members.length} members, so it cannot go without ${names}: ` +
        "bring a member back, or restore a backup into a new cluster",
    );
  }
  const slots = absent.reduce((bitmap, { slot }) => bitmap | (1n << BigInt(slot)), 0n);
  return [toStep(`permit one cold start without ${names}`, slots)];
}

function findMember(members: readonly NamedMember[], text: string): NamedMember {
  const member = members.find(({ aliases }) => aliases.includes(text.toLowerCase()));
  if (member !== undefined) return member;
  const names = members.map(({ name }) => name).join(", ");
  throw new UsageError(`${text} is not a member: expected one of ${names}, or a wallet address`);
}

async function readMembers(rpc: Endpoint, contract: Address): Promise<readonly NamedMember[]> {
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
  return members.map(({ slot, tokenId, wallet }) => {
    const name = names.forToken(tokenId);
    const aliases = [name, `token-${tokenId}`, wallet].map((alias) => alias.toLowerCase());
    return { slot, name, aliases };
  });
}
