/**
 * The record of what the hardware has measured for members on each OS image. See tee/appOs.ts for its use.
 *
 * It is replicated, because an app may stay on an image long after the last member has left it.
 */
import { type Bytes, toBytes } from "../store/bytes.ts";
import type { Outcome } from "./handlerTypes.ts";
import type { Transaction } from "./transaction.ts";

export const osRegisterNames = ["MRTD", "RTMR1", "RTMR2"] as const;
export type OsRegisterName = (typeof osRegisterNames)[number];
/** The values that each register has had, in lower-case hex. */
export type OsRegisters = Readonly<Record<OsRegisterName, readonly string[]>>;

export type RecordedImage = {
  readonly osImageHash: string | null;
  /** Whether the contract restricted OS images when the members were verified. */
  readonly isPinned: boolean;
};
export type OsRegistersCommand = RecordedImage & { readonly registers: OsRegisters };

export const recordOsRegistersService = "@os-registers";
/** No earlier release restores a key that begins with `memberFormats`, so root cannot have planted one before an upgrade. */
export const osRegistersPrefix = toBytes("memberFormats/os/1/");

/** A host can vary RTMR1 with its member's memory. The oldest values stay, so it cannot displace those that apps need. */
const valuesMax = 32;

export function recordOsRegisters(transaction: Transaction, text: string): Outcome {
  const command = JSON.parse(text) as OsRegistersCommand;
  const recorded = readOsRegisters((key) => transaction.lookup(key), command);
  const merged = mergeOsRegisters([recorded, command.registers], valuesMax);
  transaction.put("system", toKey(command), toBytes(JSON.stringify(merged)));
  return { kind: "applied", result: "" };
}

export function readOsRegisters(
  lookup: (key: Bytes) => Bytes | null,
  image: RecordedImage,
): OsRegisters {
  const text = lookup(toKey(image));
  return text === null ? mergeOsRegisters([]) : (JSON.parse(text) as OsRegisters);
}

/** Whether recording `added` would change the record. */
export function extendsRecord(recorded: OsRegisters, added: OsRegisters): boolean {
  const merged = mergeOsRegisters([recorded, added], valuesMax);
  return osRegisterNames.some((name) => merged[name].length > recorded[name].length);
}

export function mergeOsRegisters(all: readonly OsRegisters[], countMax?: number): OsRegisters {
  const merge = (name: OsRegisterName) =>
    [...new Set(all.flatMap((registers) => registers[name]))].slice(0, countMax);
  return { MRTD: merge("MRTD"), RTMR1: merge("RTMR1"), RTMR2: merge("RTMR2") };
}

function toKey({ osImageHash, isPinned }: RecordedImage): Bytes {
  return toBytes(`${osRegistersPrefix}${isPinned ? "pinned" : "any"}/${osImageHash ?? "none"}`);
}
