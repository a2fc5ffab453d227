/** The folder of a user's service, as `new` creates it. `release` and rehearsals work on that in place of a clone. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { z } from "zod";
import { readTextIfExists } from "../../node/src/lib/textFile.ts";
import { readJson } from "../lib/readJson.ts";

export type ServiceProject = {
  readonly folder: string;
  readonly name: string;
  readonly version: string;
  /** The source of dstack-cluster in its package.json, such as `file:dstack-cluster-0.8.0.tgz`. */
  readonly dependency: string;
};

/** Where an image has the project's folder. */
export const imageFolder = "/app";
export const serviceFile = "service.ts";

/** It names a folder, and an image's tag. */
export const versionSchema = z.string().regex(/^\w[\w.+-]*$/);

const manifestSchema = z.object({
  name: z.string().default("service"),
  version: versionSchema.catch("0.0.0"),
  dependencies: z.record(z.string(), z.string()).default({}),
});

const ranges = z.record(z.string(), z.string()).optional();
const lockedPackageSchema = z.object({
  version: z.string().optional(),
  dev: z.boolean().optional(),
  optional: z.boolean().optional(),
  hasInstallScript: z.boolean().optional(),
  dependencies: ranges,
  devDependencies: ranges,
  optionalDependencies: ranges,
});
const lockSchema = z.object({ packages: z.record(z.string(), lockedPackageSchema).default({}) });

/** @returns the packages by their paths, and the project under the empty one; none if there is no such file */
export function readLockedPackages(file: string): z.infer<typeof lockSchema>["packages"] {
  const parsed = readJson(readTextIfExists(file) ?? "{}", lockSchema);
  if (parsed.ok) return parsed.value.packages;
  throw new Error(`${basename(file)} cannot be used: ${parsed.problem}; run \`npm install\``);
}

/** Like npm, this takes the nearest package.json. @returns null if that is not a service's, such as a clone's or a client's */
export function findServiceProject(folder = process.cwd()): ServiceProject | null {
  const file = join(folder, "package.json");
  const text = readTextIfExists(file);
  if (text === null) return dirname(folder) === folder ? null : findServiceProject(dirname(folder));
  if (!existsSync(join(folder, serviceFile))) return null;
  const parsed = readJson(text, manifestSchema);
  if (!parsed.ok) throw new Error(`${file} cannot be used: ${parsed.problem}`);
  const { name, version, dependencies } = parsed.value;
  const { "dstack-cluster": dependency } = dependencies;
  return dependency === undefined ? null : { folder, name, version, dependency };
}

/** The command that makes a release, for advice. @param service that of the last release */
export function formatReleaseCommand(isCore: boolean, service?: { readonly name: string }): string {
  const { name } = service ?? findServiceProject() ?? {};
  const [core, full] = name === undefined ? [" --core", ""] : ["", " --full"];
  return `npx dstack-cluster release${isCore ? core : full} --build ghcr.io/OWNER/${basename(name ?? "dstack-cluster")} --push`;
}
