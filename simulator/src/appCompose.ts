/** The fields of an app-compose.json that change what the guest measures, and which keys it gets. */
import { parseExactJson } from "../../node/src/lib/textFile.ts";

const keyProviders = ["kms", "local", "tpm", "none"] as const;
export type KeyProvider = (typeof keyProviders)[number];

export type Compose = {
  readonly text: string;
  readonly appName: string;
  readonly isAnonymous: boolean;
  /** null if the file has none of the three fields that select one. */
  readonly keyProvider: KeyProvider | null;
  readonly eventLogVersion: 1 | 2;
  readonly initScripts: readonly string[];
};

type Fields = ReadonlyMap<string, unknown>;

/** @throws Error that says what was expected */
export function parseCompose(raw: Uint8Array): Compose {
  const value = parseExactJson(raw);
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new Error("expected a JSON object");
  }
  const fields: Fields = new Map(Object.entries(value));
  const name = fields.get("name");
  const eventLogVersion = fields.get("event_log_version") ?? 1;
  if (eventLogVersion !== 1 && eventLogVersion !== 2)
    throw new Error("expected event_log_version to be 1 or 2");
  const initScripts = [fields.get("init_script") ?? []].flat();
  if (!initScripts.every((script) => typeof script === "string"))
    throw new Error("expected init_script to be text, or a list of texts");
  return {
    text: Buffer.from(raw).toString(),
    appName: typeof name === "string" ? name : "",
    isAnonymous: fields.get("no_instance_id") === true,
    keyProvider: readKeyProvider(fields),
    eventLogVersion,
    initScripts,
  };
}

/** `key_provider` takes precedence over the two older switches. */
function readKeyProvider(fields: Fields): KeyProvider | null {
  const named = fields.get("key_provider") ?? null;
  const provider = keyProviders.find((known) => known === named);
  if (provider !== undefined) return provider;
  if (named !== null) throw new Error(`expected key_provider to be ${keyProviders.join(", ")}`);
  if (fields.get("kms_enabled") === true) return "kms";
  if (fields.get("local_key_provider_enabled") === true) return "local";
  return fields.has("kms_enabled") ? "none" : null;
}
