/** Creates a repository for a service from the files in `template/`. */
import { cp, lstat, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { basename, join, relative, resolve } from "node:path";
import { isServiceName } from "../../node/src/framework/builder.ts";
import { services } from "../../node/src/services/registry.ts";
import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { monitoringFiles, projectRoot } from "../lib/projectRoot.ts";
import { shellWord } from "../lib/shellWord.ts";
import { command } from "./cli.ts";
import { packOwnPackage, readOwnManifest } from "./ownPackage.ts";

const template = join(import.meta.dirname, "template");
/** Stands for the service's name in the template's files. */
const placeholder = "my-service";

export async function main(args: readonly string[]): Promise<Result> {
  const [folderArgument = ""] = command().parse(args, { from: "user" }).args;
  const folder = resolve(folderArgument);
  const name = basename(folder);
  requireUsableName(name);
  await requireEmpty(folder);
  const createdFolder = await mkdir(folder, { recursive: true });
  try {
    await writeTemplate(folder, name);
  } catch (error) {
    if (createdFolder !== undefined) await rm(createdFolder, { recursive: true });
    throw error;
  }
  const text = [
    `Created the service ${name}. See its README.md for details. Next steps:`,
    `  cd ${shellWord(folderArgument)}`,
    "  npm install",
    "  npm test",
    "  npm start          # runs it on three local members, and serves its page",
    "  npm run rehearse   # deploys it to a simulated cloud",
  ].join("\n");
  const files = (await readdir(folder)).toSorted();
  return { exitCode: exitCodes.success, document: { name, folder, files }, text };
}

function requireUsableName(name: string): void {
  if (!isServiceName(name)) {
    throw new UsageError(
      `"${name}" is not a valid service name: expected a lower-case letter, then up to 62 lower-case letters, digits or hyphens, such as ${placeholder}`,
    );
  }
  if (services.some((service) => service.name === name)) {
    throw new UsageError(
      `this name would replace the built-in service ${name}; choose another name`,
    );
  }
}

/** A folder that contains only `.git` counts as empty. */
async function requireEmpty(folder: string): Promise<void> {
  const names = await readdir(folder).catch(async (error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") {
      if ((await lstat(folder).catch(() => null)) === null) return [];
      throw new UsageError(`${folder} is a broken symbolic link; expected a new folder`);
    }
    throw new UsageError(
      `${folder} cannot be used (${describeError(error)}); expected a new folder`,
    );
  });
  const existingName = names.find((name) => name !== ".git");
  if (existingName !== undefined) {
    throw new UsageError(`${folder} contains ${existingName}; expected a new or empty folder`);
  }
}

async function writeTemplate(folder: string, name: string): Promise<void> {
  const tarballName = await packOwnPackage(folder);
  const manifest = JSON.stringify(await buildManifest(name, tarballName), null, 2);
  await writeFile(join(folder, "package.json"), `${manifest}\n`);
  await mkdir(join(folder, "page"));
  for (const entry of await readdir(template, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const file = relative(template, join(entry.parentPath, entry.name));
    const text = await readFile(join(template, file), "utf8");
    // npm leaves a .gitignore out of packages.
    const target = file === "gitignore" ? ".gitignore" : file;
    await writeFile(join(folder, target), text.replaceAll(placeholder, name));
  }
  for (const path of monitoringFiles) await cp(join(projectRoot, path), join(folder, path));
}

async function buildManifest(name: string, tarballName: string): Promise<object> {
  const { engines, devDependencies } = await readOwnManifest();
  return {
    name,
    version: "0.1.0",
    private: true,
    type: "module",
    engines,
    scripts: {
      test: "tsc && node --test",
      start: "SERVICES=service.ts dstack-cluster start",
      stop: "dstack-cluster stop",
      rehearse: "dstack-cluster deploy --phala --rehearse",
    },
    dependencies: { "dstack-cluster": `file:${tarballName}` },
    devDependencies: {
      // It keeps the operator's wallet. Without it, `npx cast` would download a stranger's package.
      "@foundry-rs/cast": devDependencies["@foundry-rs/cast"],
      "@types/node": devDependencies["@types/node"],
      typescript: devDependencies.typescript,
    },
    // Otherwise npm warns at each installation. The script only repeats what npm has done.
    allowScripts: { "@foundry-rs/cast": false },
  };
}
