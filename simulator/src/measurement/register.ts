/** Run-time measurement registers. Each holds 48 bytes, and can only be extended with a digest, never set. */
import { sha384 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

export type RegisterIndex = 0 | 1 | 2 | 3;

export type MeasuredEvent = {
  readonly imr: RegisterIndex;
  readonly eventType: number;
  /** At most 48 bytes. A shorter digest is padded with zeros when it extends the register. */
  readonly digest: Uint8Array;
  /** Empty for most events of the firmware. */
  readonly name: string;
  readonly payload: Uint8Array;
  /** The bytes behind the digest. Only events of version 2 publish them. */
  readonly preimage?: Uint8Array;
};

/** The type of every event that dstack or an app adds after boot. */
export const runtimeEventType = 0x08000001;
export const registerBytes = 48;

/** An event of register 3. The digest covers type, name and payload. Version 2 hashes them as canonical JSON. */
export function runtimeEvent(name: string, payload: Uint8Array, version: 1 | 2 = 1): MeasuredEvent {
  const event = { imr: 3, eventType: runtimeEventType, name, payload } as const;
  if (version === 2) {
    const fields = { name, payload: bytesToHex(payload), type: runtimeEventType };
    const preimage = utf8ToBytes(JSON.stringify(fields));
    return { ...event, digest: sha384(preimage), preimage };
  }
  const type = Buffer.alloc(4);
  type.writeUInt32LE(runtimeEventType);
  const separator = utf8ToBytes(":");
  const preimage = concatBytes(type, separator, utf8ToBytes(name), separator, payload);
  return { ...event, digest: sha384(preimage) };
}

/** The value of register `imr` after all `events`, in log order. */
export function replayRegister(events: readonly MeasuredEvent[], imr: RegisterIndex): Uint8Array {
  return events
    .filter((event) => event.imr === imr)
    .map((event) => event.digest)
    .reduce(extend, new Uint8Array(registerBytes));
}

function extend(register: Uint8Array, digest: Uint8Array): Uint8Array {
  const padded = new Uint8Array(registerBytes);
  padded.set(digest);
  return sha384(concatBytes(register, padded));
}
