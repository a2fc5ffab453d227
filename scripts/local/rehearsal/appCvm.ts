/** An app's CVM in a rehearsal. As with Phala Cloud's on-chain KMS, the app's id is the address of its own contract. */
import { setTimeout as pause } from "node:timers/promises";
import * as AbiConstructor from "ox/AbiConstructor";
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { developmentAppAbi, developmentAppBytecode } from "../../contracts/developmentApp.ts";
import { developmentKmsAbi } from "../../contracts/developmentKms.ts";
import { type Creation, encodeCreation, factory } from "../../contracts/factory.ts";
import { type Call, openOutbox } from "../../contracts/outbox.ts";
import { hasCode } from "../../deploy/transactions/sendSteps.ts";
import { UsageError } from "../../lib/command.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import { computeComposeHash } from "../../release/composeHash.ts";
import { type AppAgent, buildAppCompose, startAppAgent } from "../app/agent.ts";
import { inTurn } from "../app/grantRoles.ts";
import { type Boot, findKmsRefusal, readRootEpoch } from "./kms.ts";
import { fetchCluster, openChain, type RunningRehearsal } from "./running.ts";
import { listAgentArgs } from "./simulatedImages.ts";

type AppCvm = {
  readonly name: string;
  /** The text of its Compose file; by default, one without services. */
  readonly composeFile?: string;
  /** These two are by default those of a member. */
  readonly machine?: string;
  readonly osImage?: Hex.Hex;
};

const miningTimeoutMs = 120_000;
const finalityPollMs = 250;

/** The CVM ends with this process. @throws Error if the KMS refuses the boot */
export async function bootAppCvm(rehearsal: RunningRehearsal, app: AppCvm): Promise<AppAgent> {
  const { name, composeFile } = app;
  const { rpc, kms, appOwner, workspace } = rehearsal;
  const { device, osImageHash } = await choosePlace(rehearsal, app);
  const creation = encodeAppCreation(name, appOwner);
  const appCompose = buildAppCompose(name, composeFile);
  const [appId, composeHash] = [creation.address.slice(2), computeComposeHash(appCompose)];
  await inTurn(workspace, () => allowVersion(rehearsal, creation, `0x${composeHash}`));
  printError(`${name} has the app ID ${appId} and the compose hash ${composeHash}.`);

  const boot = { rpc, kms, device, osImageHash, contract: creation.address };
  const refusal = await waitForKms(boot, appCompose.toString());
  if (refusal !== null)
    throw new Error(`the KMS gives ${name} no keys with the OS image ${osImageHash}: ${refusal}`);
  printError(`${name} boots on ${device}, with the OS image ${osImageHash}.`);
  const args = ["--app-id", appId, "--device", device, "--os-image-hash", osImageHash.slice(2)];
  args.push("--root-epoch", `${await readRootEpoch(boot)}`, ...listAgentArgs(osImageHash));
  return await startAppAgent(name, args, appCompose);
}

async function choosePlace(
  rehearsal: RunningRehearsal,
  { machine, osImage }: AppCvm,
): Promise<Pick<Boot, "device" | "osImageHash">> {
  if (machine !== undefined && osImage !== undefined)
    return { device: machine, osImageHash: osImage };
  const { members } = await fetchCluster(rehearsal);
  const cvm = members.flatMap((member) => member.cvm ?? []).at(-1);
  if (cvm === undefined)
    throw new UsageError(
      "no member has a CVM: recover the cluster, or pass --machine and --os-image",
    );
  return { device: machine ?? cvm.machine, osImageHash: osImage ?? cvm.osImageHash };
}

/** The same name always gives the same address. */
function encodeAppCreation(name: string, owner: Hex.Hex): Creation {
  const bytecode = AbiConstructor.encode(AbiConstructor.fromAbi(developmentAppAbi), {
    bytecode: developmentAppBytecode,
    args: [owner],
  });
  return encodeCreation(bytecode, Hash.sha256(Hex.fromString(name)));
}

/** Sends what is missing, as the app's owner. Earlier versions stay allowed. */
async function allowVersion(
  rehearsal: RunningRehearsal,
  { address, data }: Creation,
  composeHash: Hex.Hex,
): Promise<void> {
  const { kms, appOwner } = rehearsal;
  const rpc = openChain(rehearsal);
  const { readContract } = createViemActions(rpc);
  const outbox = await openOutbox(rpc, appOwner);
  async function send(purpose: string, call: Call): Promise<void> {
    await outbox.send(purpose, call);
    await outbox.waitUntilMined(miningTimeoutMs);
  }
  if (!(await hasCode(rpc, address)))
    await send("create the app's contract", { to: factory, data });
  const isRegistered = await readContract({
    address: kms,
    abi: developmentKmsAbi,
    functionName: "registeredApps",
    args: [address],
  });
  if (!isRegistered) {
    const register = AbiFunction.fromAbi(developmentKmsAbi, "registerApp");
    await send("register the app", { to: kms, data: AbiFunction.encodeData(register, [address]) });
  }
  const isAllowed = await readContract({
    address,
    abi: developmentAppAbi,
    functionName: "allowedComposeHashes",
    args: [composeHash],
  });
  if (isAllowed) return;
  const add = AbiFunction.fromAbi(developmentAppAbi, "addComposeHash");
  await send("allow the compose hash", {
    to: address,
    data: AbiFunction.encodeData(add, [composeHash]),
  });
}

/** The KMS reads only final blocks. @returns a refusal that finality will not end, or null once it allows the boot */
async function waitForKms(boot: Boot, appCompose: string): Promise<string | null> {
  while ((await findKmsRefusal({ ...boot, blockTag: "finalized" }, appCompose)) !== null) {
    const refusal = await findKmsRefusal(boot, appCompose);
    if (refusal !== null) return refusal;
    await pause(finalityPollMs);
  }
  return null;
}
