/** What the membership contract expects to be signed, written without any of the node's code. */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { type Hex, toHex } from "viem";

export const signedTypes = {
  NoConfidence: [
    { name: "mandate", type: "uint64" },
    { name: "leader", type: "address" },
    { name: "successor", type: "uint8" },
    { name: "deadline", type: "uint64" },
  ],
  Removal: [
    { name: "mandate", type: "uint64" },
    { name: "member", type: "address" },
    { name: "deadline", type: "uint64" },
  ],
  Checkpoint: [
    { name: "beginning", type: "bytes32" },
    { name: "index", type: "uint64" },
    { name: "logRoot", type: "bytes32" },
    { name: "stateHash", type: "bytes32" },
  ],
} as const;

/** The chain of two signatures, signed and encoded as dstack's KMS and guest agent do. */
export function buildKeyProof(inputs: {
  readonly kmsKey: Uint8Array;
  readonly appKey: Uint8Array;
  readonly appId: Uint8Array;
  readonly instanceId: Uint8Array;
  /** Uncompressed. */
  readonly nodePublicKey: Uint8Array;
}) {
  const { kmsKey, appKey, appId, instanceId, nodePublicKey } = inputs;
  const compressed = secp256k1.Point.fromBytes(nodePublicKey).toBytes(true);
  const purpose = `cluster-node:${bytesToHex(instanceId)}`;
  const nodeMessage = utf8ToBytes(`${purpose}:${bytesToHex(compressed)}`);
  const kmsMessage = concatBytes(
    utf8ToBytes("dstack-kms-issued:"),
    appId,
    secp256k1.getPublicKey(appKey, true),
  );
  return {
    derivedPublicKey: toHex(nodePublicKey.slice(1)),
    appPublicKey: toHex(secp256k1.getPublicKey(appKey, false).slice(1)),
    appSignature: signMessage(appKey, nodeMessage),
    kmsSignature: signMessage(kmsKey, kmsMessage),
  };
}

/** r, s and v (0 or 1), for the raw Keccak hash of the message. */
function signMessage(key: Uint8Array, message: Uint8Array): Hex {
  const signed = secp256k1.sign(keccak_256(message), key, { prehash: false, format: "recovered" });
  return toHex(concatBytes(signed.subarray(1), signed.subarray(0, 1)));
}
