/**
 * The machine that a simulated trust domain runs on: a fictional processor with its own model id.
 *
 * All devices have the same model and the same TCB level. Only their names and ids differ.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { deriveSecret } from "../keys/kdf.ts";

export type Device = {
  /** The device's keys and ids are derived from this name and the seed. */
  readonly name: string;
  /** 16 bytes: the platform provisioning id (PPID), which the device's certificate contains. */
  readonly ppid: Uint8Array;
  /** 32 bytes, the SHA-256 of the PPID. dstack and contracts identify a device by this value. */
  readonly deviceId: Uint8Array;
  /** 16 bytes. */
  readonly platformInstanceId: Uint8Array;
};

/** Family, model, stepping, platform type and custom SKU: 6 bytes. */
export const fmspc = hexToBytes("00de57ac0000");
/** 2 bytes. */
export const pceId = hexToBytes("0000");
/** Security version numbers of the processor, 16 components. */
export const cpuSvn = hexToBytes("04040202040100050000000000000000");
export const pceSvn = 13;
/** Security version numbers of the TDX module and of its loader, 16 components. */
export const teeTcbSvn = hexToBytes("05010200000000000000000000000000");

const idBytes = 16;

export function deriveDevice(seed: string, name: string): Device {
  const deriveId = (purpose: string): Uint8Array =>
    deriveSecret(utf8ToBytes(seed), utf8ToBytes(`development-${purpose}:${name}`)).slice(
      0,
      idBytes,
    );
  const ppid = deriveId("ppid");
  return {
    name,
    ppid,
    deviceId: sha256(ppid),
    platformInstanceId: deriveId("platform-instance"),
  };
}
