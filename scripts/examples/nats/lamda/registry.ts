/** The `LamdaRegistry` contract, at which Lamda's agent registers its GPU and sends a heartbeat every five minutes. */
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { encodeCreation } from "../../../contracts/factory.ts";
import { createViemActions } from "../../../lib/viem.ts";
import {
  lamdaRegistryAbi,
  lamdaRegistryBytecode,
} from "../../../optional/contracts/lamdaRegistry.ts";

export type Gpu = { readonly gpuModel: string; readonly vramMb: number };

/** The registry has the same address on every chain. */
export const registryCreation = encodeCreation(lamdaRegistryBytecode, Hex.padLeft("0x", 32));

/** Two heartbeats, and a minute for the second one to be mined. */
export const silenceSecondsMax = 660;

/** @returns null if the agent has not registered, or has been silent for too long by the chain's clock */
export async function fetchGpu(rpc: Endpoint, agent: string): Promise<Gpu | null> {
  const viem = createViemActions(rpc);
  const { gpuModel, vramMb, lastSeen } = await viem.readContract({
    address: registryCreation.address,
    abi: lamdaRegistryAbi,
    functionName: "nodeOf",
    args: [agent as Hex.Hex],
  });
  if (lastSeen === 0n) return null;
  const { timestamp } = await viem.getBlock();
  return timestamp - lastSeen > silenceSecondsMax ? null : { gpuModel, vramMb };
}
