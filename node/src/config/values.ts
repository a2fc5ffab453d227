/** Reads the value of one variable, or reports what was expected and what was found. */

import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { z } from "zod";
import { hasOtherNotation, isUrlList } from "../lib/list.ts";
import { type TcbStatus, tcbStatuses } from "../runtime/attestation.ts";
import { formatMebibytes, readSize } from "./sizes.ts";

/** @param read returns undefined for an unexpected value */
export function text<Value>(expected: string, read: (value: string) => Value | undefined) {
  return variable(expected, read, (value) => `, got ${quoteValue(value)}`);
}

export function url<Value>(expected: string, read: (value: string) => Value | undefined) {
  return variable(expected, read, () => "; its value is not shown");
}

/** Like URLs, secrets never appear in error messages. */
export const secret = url;

export function wholeNumber(min: number, max: number) {
  return text(`a whole number from ${min} to ${max}`, (value) => readWholeNumber(value, min, max));
}

export function wholeNumberOrForever(min: number, max: number) {
  return text(`a whole number from ${min} to ${max}, or forever`, (value) =>
    value === "forever" ? value : readWholeNumber(value, min, max),
  );
}

function readWholeNumber(value: string, min: number, max: number): number | undefined {
  const number = /^[0-9]{1,15}$/.test(value) ? Number(value) : Number.NaN;
  return number >= min && number <= max ? number : undefined;
}

/** The minimum catches a number whose unit was forgotten. */
export function size(bytesMin: number) {
  const examples = "such as 512MiB, 2g or a number of bytes";
  return text(`a size of at least ${formatMebibytes(bytesMin)}, ${examples}`, (value) => {
    const bytes = readSize(value);
    return bytes !== undefined && bytes >= bytesMin ? bytes : undefined;
  });
}

export function oneOf<const Value extends string>(values: readonly Value[]) {
  return text(values.join(" or "), (value) => values.find((allowed) => allowed === value));
}

function variable<Value>(
  expected: string,
  read: (value: string) => Value | undefined,
  describeValue: (value: string) => string,
) {
  return z
    .string({ error: `not set; expected ${expected}` })
    .transform((value, context) => {
      const parsed = read(value);
      if (parsed !== undefined) return parsed;
      context.addIssue({ code: "custom", message: `expected ${expected}${describeValue(value)}` });
      return z.NEVER;
    })
    .describe(expected);
}

function quoteValue(value: string): string {
  const quoted = JSON.stringify(value);
  return quoted.length <= 64 ? quoted : `${quoted.slice(0, 60)}…`;
}

export function readUrl(value: string): string | undefined {
  const parsed = URL.parse(value);
  return parsed !== null && /^https?:$/.test(parsed.protocol) && !isUrlList(value)
    ? value
    : undefined;
}

/**
 * Validates every part of the URL here, because the database driver would show a value that it cannot parse in its
 * error.
 */
export function readDatabase(input: string): string | undefined {
  // SQLAlchemy names its driver in the scheme, and asyncpg calls `sslmode` `ssl`.
  const value = input
    .replace(/^(postgres(?:ql)?)\+\w+:/, "$1:")
    .replace(/([?&])ssl=(?=disable|allow|prefer|require|verify-)/, "$1sslmode=");
  const parsed = URL.parse(value);
  if (parsed === null || !/^postgres(ql)?:$/.test(parsed.protocol)) return undefined;
  try {
    decodeURIComponent(parsed.username + parsed.password + parsed.pathname);
  } catch {
    return undefined;
  }
  return parsed.pathname.length > 1 ? value : undefined;
}

/**
 * Adds the password as a query parameter. The parameter overrides a password in front of the host name, and also works
 * if the URL names a socket and has no host.
 */
export function withPassword(database: string | undefined, password: string | undefined) {
  if (database === undefined || password === undefined) return database ?? null;
  const parsed = new URL(database);
  parsed.searchParams.set("password", password);
  return parsed.href;
}

/** The contract always refuses endpoints that do not match this pattern: see its library `Endpoints`. */
const registrableEndpointPattern = /^https?:\/\/[a-z0-9.-]+(?::[0-9]+)?$/;
const registrableBytesMax = 256;

export function readOrigin(value: string): string | undefined {
  const origin = readHttpOrigin(value) ?? "";
  return registrableEndpointPattern.test(origin) && origin.length <= registrableBytesMax
    ? origin
    : undefined;
}

/** An origin that may have a user and a password. */
export function readOriginWithLogin(value: string): string | undefined {
  const parsed = URL.parse(value);
  if (parsed === null || readUrl(parsed.origin) === undefined) return undefined;
  if (parsed.pathname + parsed.search + parsed.hash !== "/") return undefined;
  return parsed.href.replace(/\/[?#]*$/, "");
}

export function readHttpOrigin(value: string): string | undefined {
  const parsed = URL.parse(value);
  if (parsed === null || parsed.href !== `${parsed.origin}/`) return undefined;
  return readUrl(parsed.origin);
}

/** Reads origins in the form that browsers use in the `Origin` header. The list may be a JSON array. */
export function readOrigins(value: string): readonly string[] | undefined {
  if (value === "[]") return [];
  const list = /^\[(.*)\]$/s.exec(value)?.[1]?.replaceAll('"', "") ?? value;
  const origins = list.split(",").map((origin) => origin.trim());
  return origins.every((origin) => readUrl(origin) && URL.parse(origin)?.origin === origin)
    ? origins
    : undefined;
}

/** Reads origins as a user may type them. Browsers let a page encrypt only if it comes over TLS, or from localhost. */
export function readSites(value: string): readonly string[] | undefined {
  const typed = value.split(",").filter((site) => site.trim() !== "");
  const sites = typed.map((site) => readHttpOrigin(site) ?? "");
  const pattern =
    /^(https:\/\/[\w.:[\]-]+|http:\/\/(([\w.-]+\.)?localhost|127[\d.]+|\[::1\])(:\d+)?)$/;
  return sites.every((site) => pattern.test(site)) ? [...new Set(sites)] : undefined;
}

/** Reads routes as services declare them. Whether a service has such a route is known only once it is loaded. */
export function readRoutes(value: string): readonly string[] | undefined {
  const routes = value.split(",").map((route) => route.trim());
  const pattern = /^(open|(GET|POST|PUT|PATCH|DELETE) \/[^\s;?*]*)$/;
  return routes.every((route) => pattern.test(route)) ? routes : undefined;
}

/** Reads IP addresses, each with an optional CIDR prefix length. */
export function readNetworks(value: string): readonly string[] | undefined {
  const networks = value.split(",").map((network) => network.trim());
  const isNetwork = (text: string): boolean => {
    const [, address = "", bits = "0"] = /^([0-9a-fA-F:.]+)(?:\/([0-9]{1,3}))?$/.exec(text) ?? [];
    return isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
  };
  return networks.every(isNetwork) ? networks : undefined;
}

export function readAgentEndpoint(value: string): string | undefined {
  return /^[./]/.test(value) ? value : readUrl(value);
}

export function readAddress(value: string): string | undefined {
  return /^0x[0-9a-fA-F]{40}$/.test(value) ? value.toLowerCase() : undefined;
}

export function readHost(value: string): string | undefined {
  return /^[A-Za-z0-9._:-]+$/.test(value) ? value : undefined;
}

export function readHostAndPort(value: string): string | undefined {
  if (value.length > registrableBytesMax) return undefined;
  const port = /^(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\]):([0-9]{1,5})$/.exec(value)?.[1];
  return port !== undefined && Number(port) >= 1 && Number(port) <= 65_535 ? value : undefined;
}

/** @returns the PEM of each authority */
export function readAuthorities(value: string): readonly string[] | undefined {
  const authorities = readCertificates(value);
  return authorities?.every(({ ca }) => ca) ? authorities.map(String) : undefined;
}

/** @returns PEM. Several certificates are refused, since only the first would be used. */
export function readCertificate(value: string): string | undefined {
  const certificates = readCertificates(value);
  return certificates?.length === 1 ? String(certificates[0]) : undefined;
}

const pemBlock = /-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----/g;

/**
 * Reads PEM blocks, or their base64 contents separated by commas. A settings file has one line for each variable, so a
 * block's line breaks may be missing or escaped.
 */
function readCertificates(value: string): readonly X509Certificate[] | undefined {
  const blocks = Array.from(value.matchAll(pemBlock), ([, base64 = ""]) => base64);
  // Text around the blocks is ignored, so it must not hold a certificate, whose base64 begins with `MI`.
  if (blocks.length > 0 && /-BEGIN |MI[A-Za-z0-9+/]{62}/.test(value.replace(pemBlock, "")))
    return undefined;
  try {
    const entries = (blocks.length > 0 ? blocks : value.split(",")).map((base64) => {
      const der = Uint8Array.fromBase64(base64.replace(/\\[rn]/g, ""));
      return { der, certificate: new X509Certificate(der) };
    });
    // The parser ignores all that follows the first certificate.
    if (!entries.every(({ der, certificate }) => certificate.raw.equals(der))) return undefined;
    return entries.map(({ certificate }) => certificate);
  } catch {
    return undefined;
  }
}

export function readTokenId(value: string): bigint | undefined {
  if (!/^[0-9]{1,78}$/.test(value)) return undefined;
  const id = BigInt(value);
  return id < 1n << 256n ? id : undefined;
}

export function readTcbPolicy(value: string): TcbStatus[] | undefined {
  const matches = value
    .split(",")
    .map((entry) => tcbStatuses.find((known) => known === entry.trim()));
  const statuses = matches.filter((status) => status !== undefined);
  return statuses.length === matches.length ? statuses : undefined;
}

export function readDamageIds(value: string): string[] | undefined {
  const ids = value.split(",").map((id) => id.trim());
  return ids.every((id) => /^[0-9a-f]{16}$/.test(id)) ? ids : undefined;
}

export function readServicesOn(value: string): "all" | string[] | undefined {
  if (value.trim() === "all") return "all";
  if (value.trim() === "none") return [];
  const names = readNames(value);
  return names?.some((name) => ["", "all", "none"].includes(name)) ? undefined : names;
}

export function readNames(value: string): string[] | undefined {
  const names = value.split(",").map((name) => name.trim());
  return names.some(hasOtherNotation) ? undefined : names;
}

/** A path may have blanks. */
export function readPaths(value: string): string[] | undefined {
  return /^\[|;/.test(value) ? undefined : value.split(",");
}

export const logLevels = ["debug", "info", "warn", "error", "silent"] as const;

export type LogLevel = (typeof logLevels)[number];

/** Also accepts Python's level names, `warning` and `critical`. */
export function readLogLevel(value: string): LogLevel | undefined {
  const level = value
    .toLowerCase()
    .replace(/^warning$/, "warn")
    .replace(/^critical$/, "error");
  return logLevels.find((known) => known === level);
}

/** "none" means that no password is accepted. */
export function readRootPassword(value: string): string | undefined {
  if (value === "none") return "";
  return /^scrypt:[0-9a-f]{32}:[0-9a-f]{64}$/.test(value) ? value : undefined;
}

export type Environment = Readonly<Record<string, string | undefined>>;
