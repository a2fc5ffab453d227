/** Parsers for the values of options. For a bad value, the error says what was expected. */

import { hexToBytes } from "@noble/hashes/utils.js";
import { InvalidArgumentError } from "commander";
import { decodeText, readBytes } from "../../node/src/lib/textFile.ts";
import { type AgentVersion, parseAgentVersion } from "./agentVersion.ts";
import { parseCompose } from "./appCompose.ts";
import {
  type CollateralFault,
  collateralFaultNames,
  isCollateralFault,
  isQuoteFault,
  type QuoteFault,
  quoteFaultNames,
} from "./faults.ts";
import type { GatewaySettings } from "./gateway.ts";
import { parseBootLog } from "./measurement/osImage.ts";
import { type MeasuredEvent, registerBytes } from "./measurement/register.ts";
import type { BodyType } from "./quote/layout.ts";

const instanceCountMax = 256;
export const portMax = 65_535;
const appIdBytes = 20;
const hashBytes = 32;
const tdxSvnBytes = 16;
/** Only characters that a certificate's subject and a log line can hold. */
const namePattern = /^[\x20-\x7e]{1,64}$/;

export function parseInstanceCount(text: string): number {
  return wholeNumber(text, 0, instanceCountMax);
}

export function parseEpoch(text: string): number {
  return wholeNumber(text, 0, 1_000);
}

export function parseQuoteMs(text: string): number {
  return wholeNumber(text, 0, 60_000);
}

export function port(text: string): number {
  return wholeNumber(text, 1, portMax);
}

function wholeNumber(text: string, min: number, max: number): number {
  const value = /^\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
}

export function collectInstanceName(name: string, previous: readonly string[]): readonly string[] {
  if (/^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$/.test(name)) return [...previous, name];
  throw new InvalidArgumentError("Expected letters, digits, dots, dashes; 63 at most.");
}

/** The name of a device or of an operating system image. */
export function parseName(text: string): string {
  if (namePattern.test(text)) return text;
  throw new InvalidArgumentError("Expected 1 to 64 printable ASCII characters.");
}

export function parseMode(text: string): number {
  if (/^0?[0-7]{3}$/.test(text)) return Number.parseInt(text, 8);
  throw new InvalidArgumentError("Expected three octal digits, such as 0666.");
}

export function parseAppId(text: string): Uint8Array {
  return parseHex(text, appIdBytes);
}

/** The leading bytes are enough, because the remaining bytes are 0 on all real machines. */
export function parseTdxSvn(text: string): Uint8Array {
  const digits = text.replace(/^0x/, "");
  if (/^(?:[0-9a-fA-F]{2}){3,16}$/.test(digits)) {
    return hexToBytes(digits.padEnd(2 * tdxSvnBytes, "0"));
  }
  throw new InvalidArgumentError(`Expected 3 to ${tdxSvnBytes} bytes of hex, such as 050102.`);
}

export function parseBodyType(text: string): BodyType {
  const type = ([2, 3, 4] as const).find((known) => `${known}` === text);
  if (type !== undefined) return type;
  throw new InvalidArgumentError("Expected 2, 3 or 4.");
}

export function parseMrtd(text: string): Uint8Array {
  return parseHex(text, registerBytes);
}

export function parseOsImageHash(text: string): Uint8Array {
  return parseHex(text, hashBytes);
}

function parseHex(text: string, byteCount: number): Uint8Array {
  const digits = text.replace(/^0x/, "");
  if (/^[0-9a-fA-F]*$/.test(digits) && digits.length === 2 * byteCount) return hexToBytes(digits);
  throw new InvalidArgumentError(`Expected ${2 * byteCount} hex digits, with or without 0x.`);
}

export function agentVersion(text: string): AgentVersion {
  const version = parseAgentVersion(text);
  if (version === null)
    throw new InvalidArgumentError("Expected 0.5.4 to 0.5.11, or 0.6.0 to 0.6.9.");
  return version;
}

/** Parses one `PORT:TARGET` route, and adds it to the routes parsed so far. */
export function collectGatewayRoute(
  text: string,
  previous: GatewaySettings["routes"],
): GatewaySettings["routes"] {
  return [...previous, parseRoute(text)];
}

/** Parses one `PORT:TARGET` or `PORT:TARGET=FILE` route, and adds it to the routes parsed so far. */
export function collectGatewayAppRoute(
  text: string,
  previous: GatewaySettings["appRoutes"],
): GatewaySettings["appRoutes"] {
  const [, route = text, healthFile = null] = /^([^=]*)=(.+)$/.exec(text) ?? [];
  return [...previous, { ...parseRoute(route), healthFile }];
}

function parseRoute(text: string): GatewaySettings["routes"][number] {
  const [, from, to] = /^(\d+):(\d+)$/.exec(text) ?? [];
  if (from === undefined || to === undefined || Number(from) === Number(to)) {
    throw new InvalidArgumentError("Expected two different ports, such as 9081:8081.");
  }
  return { port: port(from), target: port(to) };
}

/** The largest accepted value is still a valid timer delay. */
export function parseLimit(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Expected a whole number from 1 to 999999999.");
}

export function readCompose(path: string): Uint8Array {
  return parseFile(path, "a JSON object", (raw) => {
    parseCompose(raw);
    return raw;
  });
}

export function readBootLog(path: string): readonly MeasuredEvent[] {
  return parseFile(path, "the events of registers 0 to 2", (raw) => parseBootLog(decodeText(raw)));
}

function parseFile<Content>(
  path: string,
  expected: string,
  parse: (raw: Buffer) => Content,
): Content {
  try {
    return parse(readBytes(path));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new InvalidArgumentError(`Expected a file with ${expected}: ${reason}.`);
  }
}

export type Faults = {
  readonly quote: readonly QuoteFault[];
  readonly collateral: readonly CollateralFault[];
};

export const noFaults: Faults = { quote: [], collateral: [] };

export function collectFault(name: string, previous: Faults): Faults {
  if (isQuoteFault(name)) return { ...previous, quote: [...previous.quote, name] };
  if (isCollateralFault(name)) return { ...previous, collateral: [...previous.collateral, name] };
  const names = [...quoteFaultNames, ...collateralFaultNames];
  throw new InvalidArgumentError(`Expected one of ${names.join(", ")}.`);
}
