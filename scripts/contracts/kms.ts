/**
 * A mock of dstack's KMS contract for development chains. It is written from that contract's interface, has the root
 * key of the simulator's KMS, and has no access control.
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import * as AbiConstructor from "ox/AbiConstructor";
import * as AbiFunction from "ox/AbiFunction";
import * as ContractAddress from "ox/ContractAddress";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { developmentKms } from "../../simulator/src/keys/kms.ts";
import { p256Spki } from "../../simulator/src/keys/p256.ts";
import { compressedPublicKey } from "../../simulator/src/keys/secp256k1.ts";
import { developmentKmsAbi, developmentKmsBytecode } from "./developmentKms.ts";
import { openOutbox } from "./outbox.ts";

/** The simulator's seed. */
const seed = "dstack-cluster";
const miningTimeoutMs = 10_000;
const addOsImageGas = 100_000n;

/** The compressed public key of the simulator's KMS root in an epoch. */
export function developmentRootKey(epoch: number): `0x${string}` {
  return `0x${bytesToHex(compressedPublicKey(developmentKms(seed, epoch).rootKey))}`;
}

/** The public key of the simulator's KMS CA in an epoch. */
export function developmentCaKey(epoch: number): `0x${string}` {
  return `0x${bytesToHex(p256Spki(developmentKms(seed, epoch).authorityKey))}`;
}

/** @returns the contract's address, in lower case */
export async function deployDevelopmentKms(
  rpc: Endpoint,
  osImages: readonly `0x${string}`[],
): Promise<`0x${string}`> {
  const outbox = await openOutbox(rpc);
  const data = AbiConstructor.encode(AbiConstructor.fromAbi(developmentKmsAbi), {
    bytecode: developmentKmsBytecode,
    args: [developmentRootKey(0), developmentCaKey(0)],
  });
  const nonce = BigInt(await outbox.send("deploy the KMS contract", { data }));
  const address = ContractAddress.fromCreate({ from: outbox.from, nonce });
  const addOsImageHash = AbiFunction.fromAbi(developmentKmsAbi, "addOsImageHash");
  for (const image of osImages) {
    const call = {
      to: address,
      data: AbiFunction.encodeData(addOsImageHash, [image]),
      gas: addOsImageGas,
    };
    await outbox.send(`allow the OS image ${image}`, call);
  }
  await outbox.waitUntilMined(miningTimeoutMs);
  return address.toLowerCase() as `0x${string}`;
}
