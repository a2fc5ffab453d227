/** Tells the owner's accounts, which run `deploy`, from other holders, who run `join`. */
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { Address, Deployment } from "../deploymentState/deployment.ts";
import { readMembership } from "../deploymentState/membership.ts";
import { UsageError } from "../lib/command.ts";
import { createViemActions } from "../lib/viem.ts";

type Deployed = Deployment & { readonly contract: Address };

export const noEntries = { composeHashes: [], devices: [], osImages: [] };

/** Under a timelock, the operator's account holds the tokens of the folder's members. */
export async function isOwnerAccount(
  rpc: Endpoint,
  { contract, members, founder, recovery, tokenHolder }: Deployed,
  account: Address,
): Promise<boolean> {
  const wallets = Object.values(members).filter((wallet) => wallet !== null);
  const { owner, tokens } = await readMembership(rpc, contract, { ...noEntries, wallets });
  return [
    owner,
    founder,
    tokenHolder,
    recovery?.unfinished?.holder,
    ...tokens.map(({ holder }) => holder),
  ].includes(account);
}

/** A holder's hosts lack the owner's CVMs, which `deploy` would take for lost. @throws UsageError */
export async function requireNoHolder(
  rpc: Endpoint,
  deployment: Deployed,
  account: Address,
): Promise<void> {
  const read = {
    address: deployment.contract,
    abi: membershipAbi,
    functionName: "balanceOf",
  } as const;
  const count = await createViemActions(rpc).readContract({ ...read, args: [account] });
  if (count === 0n || (await isOwnerAccount(rpc, deployment, account))) return;
  throw new UsageError(
    `${account} holds a token, but \`deploy\` runs the owner's members: run yours with \`dstack-cluster join --vmm\`, as in docs/deploy/holders.md`,
  );
}
