/**
 * A cloud writes its own app-compose.json from the fields that it is sent. dstack runs some fields of that file as
 * root, so every difference from the release counts, except for those listed here.
 */
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { computeComposeHash, parseAppCompose } from "./composeHash.ts";
import { isCompatiblePortPolicy } from "./gatewaySettings.ts";

type Fields = Readonly<Record<string, unknown>>;

/** A KMS's CA key as `key_provider_id` has it: the DER encoding of a P-256 public key, in hex without 0x. */
export const kmsCaKeySchema = z
  .string()
  .regex(/^3059301306072a8648ce3d020106082a8648ce3d03010703420004[0-9a-f]{128}$/);

/**
 * The values that a provider may give these fields; null stands for leaving one out. All are dstack's defaults, labels,
 * or older names for what the release turns on anyway. docs/deploy/how-deploy-works.md lists the same fields.
 */
const harmlessValues: Readonly<Record<string, readonly unknown[]>> = {
  name: [""],
  features: [["kms", "tproxy-net"]],
  tproxy_enabled: [true],
  key_provider: ["kms"],
  key_provider_id: [null],
  storage_fs: ["zfs"],
  pre_launch_script: [""],
  init_script: [[]],
  manifest_version: ["3"],
};

/** How a provider writes the release's file. Both layouts sort the keys, and have no space after a colon. */
export const providerFormSchema = z.strictObject({
  layout: z.enum(["compact", "indented"]),
  changes: z
    .record(z.string(), z.unknown())
    .refine(
      (changes) => Object.entries(changes).every(([name, value]) => isHarmless(name, value)),
      {
        error: "has a change that no provider may make",
      },
    ),
});

export type ProviderForm = z.infer<typeof providerFormSchema>;

/** @returns the names of the fields in which `measured` differs from the release's file in a way that matters */
export function findChangedFields(measured: Fields, release: Fields): readonly string[] {
  const names = new Set([...Object.keys(measured), ...Object.keys(release)]);
  const read = (fields: Fields, name: string) =>
    Object.hasOwn(fields, name) ? fields[name] : null;
  return [...names].filter((name) => !isAccepted(name, read(measured, name), read(release, name)));
}

function isAccepted(name: string, value: unknown, expected: unknown): boolean {
  if (isDeepStrictEqual(value, expected)) return true;
  if (name === "port_policy") return isCompatiblePortPolicy(value, expected);
  // A release requires only health checks, for which `phala deploy` has no option.
  if (name === "requirements") return value === null;
  if (name !== "key_provider_id") return isHarmless(name, value);
  // A file without a CA key accepts every KMS, so adding one only restricts it. Nobody may replace or remove one.
  const isPinned = expected !== "" && expected !== null;
  return !isPinned && (value === null || kmsCaKeySchema.safeParse(value).success);
}

/** @returns the CA key of the only KMS from which the guest takes keys; null if the file pins none */
export function readKmsCaKey({ key_provider_id: id }: Fields): string | null {
  return kmsCaKeySchema.safeParse(id).data ?? null;
}

function isHarmless(name: string, value: unknown): boolean {
  const values = Object.hasOwn(harmlessValues, name) ? harmlessValues[name] : undefined;
  return values?.some((harmless) => isDeepStrictEqual(harmless, value)) ?? false;
}

/**
 * A provider reveals only the hash of its file until a CVM runs, so this hashes each file that it may have written.
 *
 * @param hash 64 hex digits, without 0x
 * @returns null if the provider's file differs from `appCompose` in a way that matters
 */
export function findProviderForm(appCompose: string, hash: string): ProviderForm | null {
  const sent = parseAppCompose(Buffer.from(appCompose));
  const isChange = (name: string, value: unknown) =>
    !isDeepStrictEqual(value, sent[name]) && isAccepted(name, value, sent[name] ?? null);
  const combinations = Object.entries(harmlessValues).reduce<readonly Fields[]>(
    (earlier, [name, values]) =>
      earlier.flatMap((changes) => [
        changes,
        ...values
          .filter((value) => isChange(name, value))
          .map((value) => ({ ...changes, [name]: value })),
      ]),
    [{}],
  );
  const forms = providerFormSchema.shape.layout.options.flatMap((layout) =>
    combinations.map((changes) => ({ layout, changes })),
  );
  const hasHash = (form: ProviderForm) =>
    computeComposeHash(Buffer.from(toProviderFile(appCompose, form))) === hash;
  return forms.find(hasHash) ?? null;
}

export function toProviderFile(appCompose: string, { layout, changes }: ProviderForm): string {
  const fields = Object.entries({ ...parseAppCompose(Buffer.from(appCompose)), ...changes });
  const sorted = sortKeys(Object.fromEntries(fields.filter(([, value]) => value !== null)));
  if (layout === "compact") return JSON.stringify(sorted);
  return JSON.stringify(sorted, null, 4).replace(/^( +"\w+":) /gm, "$1");
}

function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(entries.map(([key, inner]) => [key, sortKeys(inner)]));
}
