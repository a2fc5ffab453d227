/**
 * Keeps secrets out of a report, in two ways. A field is removed if its name marks it as secret. And each secret whose
 * value is known, from the operator or from such a field, is removed from every text, because errors repeat their input.
 */
import { listSecretValues } from "../../lib/redact.ts";

export type Secrets = {
  add(value: string): void;
  /** Adds the secrets among variables, options or headers, including those inside URLs. */
  addVariables(variables: Readonly<Record<string, unknown>>): void;
  /** Lets this password hash stay in the report. */
  allowHash(hash: string): void;
  /** Removes the secret fields of a JSON value, and remembers their values. */
  removeFields(value: unknown): unknown;
  /** Removes all known secrets from the texts of a JSON value. */
  removeValues(value: unknown): unknown;
};

export const redacted = "REDACTED";

/** WALLET_SECRET is the path of a file. */
const secretWords =
  "token|(?<!WALLET_)secret|passw(?:or)?d|passphrase|mnemonic|credentials?|ticket|cookie|authorization|(?:api|private|secret|access|rpc)[_-]?keys?|(?:encrypted|sealed)_env";
const secretName = new RegExp(`(?:${secretWords})$`, "i");
const assignment = new RegExp(
  `((?:${secretWords})(?:=|\\\\*['"]: ?\\\\*['"]))(?!\\$|scrypt:|(?:off|none)\\b)[^\\s'"&\\\\]+`,
  "gi",
);
/** Their values may also stand elsewhere for good reasons, such as a gateway's domain. */
const privateName =
  /^(?:envs?|user_config|docker_config|user|username|creator|e-?mail|avatar|passwordFile|(?:api_)?commit_url)$/i;
const publicValue = /^(?:|none|off|scrypt:.*|\$\{.*\}|0x[0-9a-f]{40})$/;
const urlWithQuery = /((?:https?|wss?):\/\/[^\s"'?]{1,500}\?)([^\s"'\\]+)/g;
const emailAddress = /[\w.+-]{1,64}(?:@|%40)(?:[a-z\d-]{1,63}\.){1,8}[a-z]{2,24}\b/gi;

/** A shorter value cannot be told from ordinary text. */
const lengthMin = 4;
/** A message may cut a secret short, so this much of its beginning is enough to find it. */
const prefixLength = 16;

export function createSecrets(): Secrets {
  const spellings = new Set<string>();
  const allowedHashes = new Set<string>();

  function add(value: string): void {
    if (publicValue.test(value) || value === redacted) return;
    for (const spelling of listSpellings(value))
      if (spelling.length >= lengthMin) spellings.add(spelling);
  }

  function addVariables(variables: Readonly<Record<string, unknown>>): void {
    for (const [name, value] of Object.entries(variables)) {
      if (typeof value !== "string" || publicValue.test(value)) continue;
      for (const secret of listSecretValues(name, value)) add(secret);
      if (!secretName.test(name)) continue;
      const credentials = value.replace(/^(?:Bearer|Basic) /, "");
      for (const part of [credentials, ...credentials.split(/[,:]/)]) add(part.trim());
    }
  }

  function removeField(name: string, value: unknown): unknown {
    if (value == null || typeof value === "boolean") return value;
    if (typeof value === "string" && publicValue.test(value)) return value;
    if (privateName.test(name)) return redacted;
    if (!secretName.test(name)) return removeFields(value);
    if (typeof value === "string") add(value);
    return redacted;
  }

  function removeFields(value: unknown): unknown {
    if (typeof value === "string") return value.replace(urlWithQuery, removeQuery);
    if (Array.isArray(value)) return value.map(removeFields);
    if (typeof value !== "object" || value === null) return value;
    // Lists of details have the form { field: "commit_token", value: … }.
    const { field, key, name } = value as Readonly<Record<string, unknown>>;
    const entries = Object.entries(value).map(([own, inner]) => [
      own,
      removeField(own === "value" ? String(field ?? key ?? name) : own, inner),
    ]);
    return Object.fromEntries(entries);
  }

  function removeQuery(url: string, start: string, query: string): string {
    if (/^(?:json:?|\w+=\{key\})$/.test(query)) return url;
    for (const [name, value] of new URLSearchParams(query))
      if (/sig|token|key|credential|auth/i.test(name) && value.length >= 2 * lengthMin) add(value);
    return `${start}${redacted}`;
  }

  function removeValues(value: unknown): unknown {
    return mapTexts(value, (text) =>
      removeSpellings(text, spellings)
        .replace(/scrypt:[0-9a-f:]+/g, (hash) =>
          allowedHashes.has(hash) ? hash : `scrypt:${redacted}`,
        )
        .replace(/AGE-SECRET-KEY-[\w-]+|phak_[\w-]+/g, redacted)
        .replace(/-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*/g, redacted)
        .replace(/(:\/\/[^\s/:@]*:)[^\s/@]+@/g, `$1${redacted}@`)
        .replace(assignment, `$1${redacted}`)
        .replace(emailAddress, (address, at: number, whole: string) =>
          whole.endsWith("://", at) || address.startsWith(redacted) ? address : redacted,
        ),
    );
  }

  return {
    add,
    addVariables,
    allowHash: (hash) => void allowedHashes.add(hash),
    removeFields,
    removeValues,
  };
}

function listSpellings(value: string): readonly string[] {
  const bytes = Buffer.from(value);
  const escaped = JSON.stringify(value).slice(1, -1);
  const encoded = encodeURIComponent(bytes.toString());
  // Inside a longer text, a value can begin at any of three positions of a base64 group.
  const base64 = [0, 1, 2].map((offset) =>
    Buffer.concat([Buffer.alloc(offset), bytes])
      .toString("base64")
      .slice(Math.ceil((4 * offset) / 3), Math.floor((4 * (offset + bytes.length)) / 3)),
  );
  return [
    value,
    value.replace(/^0x/, ""),
    escaped,
    escaped.replaceAll("/", "\\/"),
    escaped.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`),
    encoded,
    encoded.replace(/%../g, (code) => code.toLowerCase()),
    new URLSearchParams({ "": value }).toString().slice(1),
    bytes.toString("hex"),
    ...base64,
    ...base64.map((text) => text.replaceAll("+", "-").replaceAll("/", "_")),
  ];
}

/** All matches are found before any is removed, because secrets may overlap or begin alike. */
function removeSpellings(text: string, spellings: ReadonlySet<string>): string {
  const matches: (readonly [start: number, end: number])[] = [];
  for (const spelling of spellings) {
    const prefix = spelling.slice(0, prefixLength);
    for (let start = text.indexOf(prefix); start >= 0;) {
      let end = start + prefix.length;
      while (end < text.length && text[end] === spelling[end - start]) end += 1;
      matches.push([start, end]);
      start = text.indexOf(prefix, end);
    }
  }
  let [result, position] = ["", 0];
  for (const [start, end] of matches.sort(([a], [b]) => a - b)) {
    if (start >= position) result += `${text.slice(position, start)}${redacted}`;
    position = Math.max(position, end);
  }
  return result + text.slice(position);
}

/** Short keys stay, so that a password such as `status` cannot change the report's structure. */
function mapTexts(value: unknown, change: (text: string) => string): unknown {
  if (typeof value === "string") return change(value);
  if (typeof value === "bigint") return `${value}`;
  if (Array.isArray(value)) return value.map((item) => mapTexts(item, change));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [
      /^[a-z_]{1,15}$/i.test(key) ? key : change(key),
      mapTexts(inner, change),
    ]),
  );
}
