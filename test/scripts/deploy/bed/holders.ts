/** Members that other holders run on their own machines. The simulated cloud does not list their CVMs. */
import * as AbiFunction from "ox/AbiFunction";
import { expect } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { getDeviceId } from "../../../../scripts/local/rehearsal/kms.ts";
import type { DeployBed, Start } from "./deployBed.ts";
import { createCvm, type ModelCvm } from "./world.ts";

const oneEther = "0xde0b6b3a7640000";

/** The device of the machine on which the member of that name runs. */
export function getHolderDevice(name: string) {
  return getDeviceId(`home-${name}`);
}

/** The contract's owner mints a token and allows a machine, without a delay and without the folder. Then the member joins. */
export async function addHolderMember(bed: DeployBed, name: string, holder?: Address) {
  const { rpc, send } = bed.chain;
  const to = await bed.readContract();
  const reader = membershipReader(rpc, to);
  const from = await reader.owner();
  await rpc.call("anvil_setBalance", [from, "0x56bc75e2d63100000"]);
  const mint = [holder ?? bed.chain.accounts[3] ?? expect.fail("no account"), name] as const;
  await send({ from, to, data: AbiFunction.encodeData(membershipAbi, "mintNodeAccess", mint) });
  const data = AbiFunction.encodeData(membershipAbi, "addDevice", [getHolderDevice(name)]);
  await send({ from, to, data });
  return await startHolderMember(bed, name, await reader.tokenCount());
}

/** For a token that exists, and with `getHolderDevice(name)` allowed. `bed.getCvm(name)` finds the CVM afterwards. */
export async function startHolderMember(bed: DeployBed, name: string, tokenId: bigint) {
  const { appId, domain, appCompose, encryptedEnv, image } = findOwnersCvm(bed);
  const settings = { appId, domain, appCompose, encryptedEnv, image };
  const cvm: ModelCvm = {
    ...createCvm({ ...settings, name, machine: `home-${name}` }, 1_000 + Number(tokenId)),
    tokenId,
  };
  bed.world.cvms.push(cvm);
  const { wallet } = cvm.identity;
  await bed.chain.rpc.call("anvil_setBalance", [wallet, oneEther]);
  await sendAsHolder(bed, cvm, AbiFunction.encodeData(membershipAbi, "assign", [tokenId, wallet]));
  await bed.settle();
  cvm.start();
  await bed.settle();
  expect(bed.listServing()).toContain(name);
  return cvm;
}

/** The holder restarts its member with the file and the image that the owner's members run. */
export async function updateHolderMember(bed: DeployBed, name: string): Promise<void> {
  const { appCompose, image } = findOwnersCvm(bed);
  Object.assign(bed.getCvm(name), { appCompose, image }).start();
  await bed.settle();
}

/** Only sends the request, so it also works in the middle of a run. The member serves until it is removed. */
export async function retireHolderMember(bed: DeployBed, name: string): Promise<void> {
  const cvm = bed.getCvm(name);
  const tokenId = cvm.tokenId ?? expect.fail(`${name} is the owner's`);
  await sendAsHolder(bed, cvm, AbiFunction.encodeData(membershipAbi, "retire", [tokenId]));
}

async function sendAsHolder(
  bed: DeployBed,
  { appId, tokenId = 0n }: ModelCvm,
  data: `0x${string}`,
) {
  const to = `0x${appId}`;
  const { holder: from } = await membershipReader(bed.chain.rpc, to).token(tokenId);
  await bed.chain.send({ from, to, data });
}

function findOwnersCvm({ world }: DeployBed): ModelCvm {
  return (
    world.cvms.findLast(({ tokenId, node }) => tokenId === undefined && node !== null) ??
    expect.fail("no member of the owner runs")
  );
}

export const holderNames = ["bob1", "bob2", "carol"];

/** A cluster of the owner's members and the first of `holderNames`, on six machines. */
export async function resetWithHolders(bed: DeployBed, start: Start, holderCount: number) {
  await bed.reset({ machines: 6, ...start });
  for (const name of holderNames.slice(0, holderCount)) await addHolderMember(bed, name);
}
