/** What the simulated machines show to dstack's KMS when they boot, and the KMS contract's decision. */
import * as Hex from "ox/Hex";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createFakeImage } from "../../../simulator/src/measurement/osImage.ts";
import { deriveDevice } from "../../../simulator/src/pki/device.ts";
import { developmentKmsAbi } from "../../contracts/developmentKms.ts";
import { developmentCaKey } from "../../contracts/kms.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import { createViemActions } from "../../lib/viem.ts";
import { computeComposeHash, parseAppCompose } from "../../release/composeHash.ts";

const rpcTimeoutMs = 30_000;

/** The simulator's default image. */
export const osImageHash = Hex.fromBytes(createFakeImage("simulator").osImageHash);

/** The id of the device with this name and the simulator's default seed. */
export function getDeviceId(name: string): Hex.Hex {
  return Hex.fromBytes(deriveDevice("dstack-cluster", name).deviceId);
}

export type Boot = {
  /** The name of the machine's device. */
  readonly device: string;
  readonly osImageHash: Hex.Hex;
  /** Phala Cloud's KMS reads only final blocks. */
  readonly blockTag?: "latest" | "finalized";
  readonly rpc: string;
  readonly kms: Hex.Hex;
  readonly contract: Hex.Hex;
};

/** @returns null if the machine gets the app's keys with this app-compose.json */
export async function findKmsRefusal(
  { device, osImageHash, blockTag = "latest", rpc, kms, contract }: Boot,
  appCompose: string,
): Promise<string | null> {
  const { readContract } = createViemActions(createRpcEndpoint(rpc, 0, rpcTimeoutMs));
  const bootInfo = {
    appId: contract,
    composeHash: `0x${computeComposeHash(Buffer.from(appCompose))}`,
    deviceId: getDeviceId(device),
    osImageHash,
    tcbStatus: "UpToDate",
    advisoryIds: [],
    // Neither contract reads these.
    instanceId: Hex.padLeft("0x", 20),
    mrAggregated: Hex.padLeft("0x", 32),
    mrSystem: Hex.padLeft("0x", 32),
  } as const;
  const [isAllowed, reason] = await readContract({
    address: kms,
    abi: developmentKmsAbi,
    functionName: "isAppAllowed",
    args: [bootInfo],
    blockTag,
  });
  return isAllowed ? null : reason;
}

/** The simulated KMS serves the root that its contract names. */
export async function readRootEpoch({ rpc, kms }: Pick<Boot, "rpc" | "kms">): Promise<number> {
  const { current } = await kmsReader(createRpcEndpoint(rpc, 0, rpcTimeoutMs), kms).epochs();
  return Number(current);
}

/** A guest refuses the keys of any other KMS than the one that its file pins. @throws Error */
export function requireKeyProvider(appCompose: string, rootEpoch: number): void {
  const { key_provider_id: pinned = "" } = parseAppCompose(Buffer.from(appCompose));
  const actual = developmentCaKey(rootEpoch).slice(2);
  if (pinned === "" || pinned === actual) return;
  throw new Error(`the KMS has the CA key ${actual}, but key_provider_id is ${pinned}`);
}
