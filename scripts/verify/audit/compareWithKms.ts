/** Looks up a membership contract's KMS roots in the contract of dstack's KMS, which has a root for each epoch. */
import * as Abi from "ox/Abi";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { kmsReader, rootKeyToAddress } from "../../deploymentState/kms.ts";
import { createViemActions, nullIfLacking } from "../../lib/viem.ts";
import type { ContractFacts, KmsRoot } from "./facts.ts";

const kmsAbi = Abi.from([
  "function kmsInfo() view returns (bytes k256Pubkey, bytes ca, bytes quote, bytes eventLog)",
  "function rootEpoch(uint256) view returns (bytes ca, bytes k256Pubkey, string url, bytes32 hash)",
]);
/** Only this many of the newest epochs are read. */
const epochsMax = 32;

/** @throws ChainError, RpcRefusal */
export async function compareWithKms(
  rpc: Endpoint,
  kms: Address | undefined,
  roots: readonly Address[],
): Promise<Pick<ContractFacts, "kms" | "kmsRoots">> {
  const withoutKms = (unknown: string) => ({
    kms: { unknown },
    kmsRoots: roots.map((address) => ({ address, standing: "unknown" as const })),
  });
  if (kms === undefined) return withoutKms("no KMS contract is known on this chain");
  const keys = await readKeys(rpc, kms);
  if (keys === null) return withoutKms(`${kms} is not a KMS contract on this chain`);
  const { standings, caKey } = keys;
  const kmsRoots = roots.map((address): KmsRoot => {
    return { address, standing: standings.get(address) ?? "foreign" };
  });
  return { kms: { address: kms, ...(caKey === "" ? {} : { caKey }) }, kmsRoots };
}

/** @returns the roots and the CA key that the KMS contract publishes; null if there is no such contract */
async function readKeys(rpc: Endpoint, kms: Address) {
  const { readContract } = createViemActions(rpc);
  const contract = { address: kms, abi: kmsAbi };
  const info = await readContract({ ...contract, functionName: "kmsInfo" }).catch(nullIfLacking);
  if (info === null) return null;
  const { current, latest } = await kmsReader(rpc, kms).epochs();
  const standings = new Map<Address, KmsRoot["standing"]>();
  for (let epoch = latest; epoch >= 0n && latest - epoch < epochsMax; epoch -= 1n) {
    if (epoch === current) continue;
    const keys = await readContract({
      ...contract,
      functionName: "rootEpoch",
      args: [epoch],
    }).catch(nullIfLacking);
    if (keys === null) break;
    standings.set(rootKeyToAddress(keys[1]), epoch < current ? "earlier" : "announced");
  }
  standings.set(rootKeyToAddress(info[0]), "current");
  return { standings, caKey: info[1].slice(2) };
}
