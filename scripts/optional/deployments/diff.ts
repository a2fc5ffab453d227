/** Compares a deployment's requested spec with its current one. */
import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { FileEntry } from "../../../node/src/optional/deployments/files.ts";
import { type DeploymentSpec, groups } from "../../../node/src/optional/deployments/spec.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";

/** `from` is absent if the field is added, and `to` is absent if it is removed. */
export type Difference = { readonly field: string; readonly from?: unknown; readonly to?: unknown };

const nestedFields: readonly string[] = [...groups, "env", "health"];
const sealedFields = ["sealedEnv", "sealedComposeEnv", "registryAuth"];

export function diffSpecs(before: DeploymentSpec, after: DeploymentSpec): readonly Difference[] {
  const [old, updated] = [flattenSpec(before), flattenSpec(after)];
  return [...new Set([...old.keys(), ...updated.keys()])].flatMap((field) => {
    const [from, to] = [old.get(field), updated.get(field)];
    if (isDeepStrictEqual(from, to)) return [];
    // The value may be a password that is sealed from now on.
    if (field.startsWith("env.") && to === undefined && after.sealedComposeEnv !== undefined)
      return { field, from: "not sealed" };
    // Sealed values are long and unreadable.
    return sealedFields.includes(field)
      ? { field, from: from && "sealed", to: to && "sealed anew" }
      : { field, from, to };
  });
}

/** Flattens the spec into a map with dotted keys such as `resources.cpu`. */
function flattenSpec({ files = [], ...rest }: DeploymentSpec): ReadonlyMap<string, unknown> {
  return new Map(
    [...Object.entries(rest), ...files.map(summarizeFile)].flatMap(
      ([field, value]): [string, unknown][] =>
        nestedFields.includes(field)
          ? Object.entries(value ?? {}).map(([inner, innerValue]) => [
              `${field}.${inner}`,
              innerValue,
            ])
          : [[field, value ?? undefined]],
    ),
  );
}

/** A file's content is too long to print, so the start of a hash stands for it. */
function summarizeFile(file: FileEntry): [string, string] {
  const field = `files ${file.path}`;
  if (file.kind === "folder") return [field, "folder"];
  const content = file.kind === "secret" ? file.sealed : file.content;
  return [
    field,
    `${file.executable ? "executable " : ""}${file.kind} ${hash("sha256", content).slice(0, 8)}`,
  ];
}

/** @param changes null if no deployment has that name */
export function formatDiff(name: string, changes: readonly Difference[] | null): string {
  if (changes === null) return `${name} is new.`;
  if (changes.length === 0) return `${name} has these settings already.`;
  return [`${name} changes:`, ...formatDiffLines(changes)].join("\n");
}

export function formatDiffLines(changes: readonly Difference[]): readonly string[] {
  const line = (sign: string, field: string, value: unknown) =>
    value === undefined ? [] : [`${sign} ${printable(field)}: ${JSON.stringify(value)}`];
  return changes.flatMap(({ field, from, to }) => [
    ...line("-", field, from),
    ...line("+", field, to),
  ]);
}
