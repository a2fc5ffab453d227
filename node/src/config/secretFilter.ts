/** Removes a node's secret variables from a text, because servers and libraries may repeat them in their errors. */
import type { Environment } from "./values.ts";

/** A shorter secret would match ordinary words, and the gaps would reveal it. */
const secretLengthMin = 10;

export function createSecretFilter(environment: Environment): (text: string) => string {
  const { RPC_KEYS = "", DATABASE_PASSWORD = "", BACKUP_S3_CREDENTIALS = "" } = environment;
  const spellings = [
    ...RPC_KEYS.split(","),
    DATABASE_PASSWORD,
    ...BACKUP_S3_CREDENTIALS.split(/:(.*)/s),
  ]
    .map((secret) => secret.trim().toWellFormed())
    .filter(({ length }) => length >= secretLengthMin)
    .flatMap((secret) => [secret, encodeURIComponent(secret), JSON.stringify(secret).slice(1, -1)]);
  const secrets = [...new Set(spellings)].toSorted((a, b) => b.length - a.length);
  return (text) => secrets.reduce((rest, secret) => rest.replaceAll(secret, "[redacted]"), text);
}
