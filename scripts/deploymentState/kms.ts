/**
 * Reads dstack's KMS contract, `DstackKms`. It publishes the root keys, the registered apps, and the OS images on which
 * apps may boot.
 *
 * @see https://github.com/Dstack-TEE/dstack, kms/auth-eth
 */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import * as Abi from "ox/Abi";
import * as AbiFunction from "ox/AbiFunction";
import * as Address from "ox/Address";
import * as PublicKey from "ox/PublicKey";
import { type Endpoint, RpcRefusal } from "../../node/src/chain/endpoints/rpc.ts";
import { createViemActions, lacksFunction } from "../lib/viem.ts";
import { kmsCaKeySchema } from "../release/providerFile.ts";
import type { Address as AddressText, Bytes32 } from "./deployment.ts";
import type { BlockTag } from "./membership.ts";

const abi = Abi.from([
  "function kmsInfo() view returns (bytes k256Pubkey, bytes caPubkey, bytes quote, bytes eventlog)",
  "function registeredApps(address) view returns (bool)",
  "function allowedOsImages(bytes32) view returns (bool)",
  "function allowedOsImagesAtEpoch(uint256, bytes32) view returns (bool)",
  "function rootEpochCount() view returns (uint256)",
  "function currentRootEpoch() view returns (uint256 epoch, bytes32 chainHash)",
  "function registerApp(address appId)",
]);

export type KmsReader = {
  /**
   * The address of the secp256k1 root key, in lower case.
   * @throws Error if the contract does not publish such a key
   */
  root(): Promise<AddressText>;
  /**
   * The key of the root's CA, as `key_provider_id` has it. Each epoch has its own.
   * @throws Error if the contract does not publish such a key
   */
  caKey(): Promise<string>;
  isRegistered(app: AddressText): Promise<boolean>;
  /** Whether the image may boot in the current epoch. */
  allowsOsImage(osImageHash: Bytes32): Promise<boolean>;
  /** Each epoch has its own root. `latest` is above `current` while the KMS has announced a root that it does not use yet. */
  epochs(): Promise<{ readonly current: bigint; readonly latest: bigint }>;
};

export function kmsReader(
  rpc: Endpoint,
  kms: AddressText,
  blockTag: BlockTag = "latest",
): KmsReader {
  const { readContract } = createViemActions(rpc);
  const contract = { address: kms, abi, blockTag };
  const refuse = (error: unknown): never => {
    if (!lacksFunction(error)) throw error;
    const reason = error instanceof RpcRefusal ? error.message : "the address has no such contract";
    throw new Error(`${kms} is not dstack's KMS contract on this chain: ${reason}`);
  };
  async function epochs() {
    const count = await readContract({ ...contract, functionName: "rootEpochCount" }).catch(
      (error) => {
        // The contracts before dstack had epochs.
        if (lacksFunction(error)) return 0n;
        throw error;
      },
    );
    if (count <= 1n) return { current: 0n, latest: 0n };
    const [current] = await readContract({ ...contract, functionName: "currentRootEpoch" });
    return { current, latest: count - 1n };
  }
  return {
    epochs,
    async root() {
      const [key] = await readContract({ ...contract, functionName: "kmsInfo" }).catch(refuse);
      return rootKeyToAddress(key);
    },
    async caKey() {
      const [, key] = await readContract({ ...contract, functionName: "kmsInfo" }).catch(refuse);
      if (kmsCaKeySchema.safeParse(key.slice(2)).success) return key.slice(2);
      throw new Error(
        `the KMS contract's kmsInfo names no CA key: expected a P-256 key of 91 bytes, found ${key === "0x" ? "none" : key}`,
      );
    },
    isRegistered: (app) =>
      readContract({ ...contract, functionName: "registeredApps", args: [app] }).catch(refuse),
    async allowsOsImage(hash) {
      const { current } = await epochs();
      const read =
        current === 0n
          ? readContract({ ...contract, functionName: "allowedOsImages", args: [hash] })
          : readContract({
              ...contract,
              functionName: "allowedOsImagesAtEpoch",
              args: [current, hash],
            });
      return await read.catch(refuse);
    },
  };
}

export function encodeRegisterApp(app: AddressText): `0x${string}` {
  return AbiFunction.encodeData(abi, "registerApp", [app]);
}

/** @param key the public key as the KMS publishes it, either compressed or uncompressed */
export function rootKeyToAddress(key: `0x${string}`): AddressText {
  try {
    const point = secp256k1.Point.fromHex(key.slice(2));
    const publicKey = PublicKey.fromHex(`0x${point.toHex(false)}`);
    return Address.fromPublicKey(publicKey).toLowerCase() as AddressText;
  } catch (error) {
    const actual = key === "0x" ? "none" : key;
    throw new Error(
      `the KMS contract's kmsInfo names no secp256k1 root key: expected 33 bytes, found ${actual}`,
      { cause: error },
    );
  }
}
