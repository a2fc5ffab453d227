/**
 * Makes a worker's signed calls and transfers its files, from a browser. It needs no secure context, so it works over
 * plain HTTP in a home network.
 */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 as keccak } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { typedCall } from "/typedCall.js";

/** Up to this size, a file's CID is the hash of its bytes. This example does not handle larger files. */
const fileBytesMax = 262_144;

export const newKey = () => bytesToHex(secp256k1.utils.randomSecretKey());

/** @param key 64 hex digits */
export async function openMarket(key) {
  const { chain } = await fetchJson("/status");
  const domain = { chainId: chain.id, contract: chain.contract };
  const secret = hexToBytes(key);
  const address = `0x${bytesToHex(keccak(secp256k1.getPublicKey(secret, false).slice(1)).slice(-20))}`;
  const sign = (call) => {
    const hash = hashTypedData(typedCall(domain, call));
    const signed = secp256k1.sign(hash, secret, { prehash: false, format: "recovered" });
    return `0x${bytesToHex(signed.subarray(1))}${(27 + signed[0]).toString(16)}`;
  };
  let nonce = 0;
  let queue = Promise.resolve();
  return {
    address,
    /** Calls are sent one at a time, because nonces must increase. */
    signedCall(path, body = {}) {
      const response = queue.then(() => {
        nonce = Math.max(nonce + 1, Date.now());
        const signature = sign({ route: `POST ${path}`, body, nonce });
        const signed = JSON.stringify({ ...body, by: address, nonce, signature });
        return fetchJson(path, {
          method: "POST",
          headers: { "content-type": "application/json" },
          body: signed,
        });
      });
      queue = response.catch(() => undefined);
      return response;
    },
    offers: () => fetchJson(`/api/v1/jobs/available?worker=${address}`),
    async download(cid) {
      const bytes = new Uint8Array(await (await send(`/ipfs/${cid}`)).arrayBuffer());
      if (computeCid(bytes) !== cid)
        throw new Error(`the cluster returned a file that does not match ${cid}`);
      return bytes;
    },
    async upload(bytes) {
      const cid = computeCid(bytes);
      const signature = sign({ route: "POST /api/v1/content", body: { cid }, nonce: 0 });
      await send(`/api/v1/content?by=${address}&signature=${signature}`, {
        method: "POST",
        body: bytes,
      });
      return cid;
    },
  };
}

const fetchJson = async (path, init) => (await send(path, init)).json();

/** @throws Error with the HTTP `status` if the request is rejected */
async function send(path, init) {
  const response = await fetch(path, { ...init, signal: AbortSignal.timeout(20_000) });
  if (response.ok) return response;
  const { detail = `status ${response.status}` } = await response.json().catch(() => ({}));
  throw Object.assign(new Error(detail), { status: response.status });
}

/** Computes the EIP-712 hash of a call. */
function hashTypedData({ domain, message }) {
  const text = (value) => keccak(utf8ToBytes(value));
  const word = (value) => hexToBytes(BigInt(value).toString(16).padStart(64, "0"));
  const struct = (type, ...fields) => keccak(concatBytes(text(type), ...fields));
  const separator = struct(
    "EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)",
    ...[
      text(domain.name),
      text(domain.version),
      word(domain.chainId),
      word(domain.verifyingContract),
    ],
  );
  const fields = [text(message.route), text(message.body), word(message.nonce)];
  const call = struct("Call(string route,string body,uint256 nonce)", ...fields);
  return keccak(concatBytes(Uint8Array.of(0x19, 0x01), separator, call));
}

/** Computes a version 1 CID (raw codec, SHA-256), encoded in base32. */
function computeCid(bytes) {
  if (bytes.length > fileBytesMax) throw new Error("this page handles only files of up to 256 KiB");
  const bits = [1, 0x55, 0x12, 32, ...sha256(bytes)].map((byte) =>
    byte.toString(2).padStart(8, "0"),
  );
  const digit = (five) =>
    "abcdefghijklmnopqrstuvwxyz234567"[Number.parseInt(five.padEnd(5, "0"), 2)];
  return `b${bits.join("").replaceAll(/.{1,5}/g, digit)}`;
}
