import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { expect, test } from "vitest";
import {
  copyProgram,
  removeOtherCopies,
} from "../../../scripts/local/programCopies/copyProgram.ts";
import { temporaryFolder } from "../../support/folders.ts";

const formatManifest = (name: string, dependencies: readonly string[] = []) =>
  JSON.stringify({ name, dependencies: Object.fromEntries(dependencies.map((one) => [one, "1"])) });

/** Two packages depend on different versions of a third. The package `unused` is not installed. */
const files = {
  "package.json": formatManifest("program", ["@scope/first", "second", "unused"]),
  "node/main.js": `module.exports = [require("@scope/first"), require("second/index.js")];`,
  "node_modules/@scope/first/package.json": formatManifest("@scope/first", ["shared"]),
  "node_modules/@scope/first/index.js": `module.exports = require("shared");`,
  "node_modules/second/package.json": formatManifest("second", ["shared"]),
  "node_modules/second/index.js": `module.exports = require("shared");`,
  "node_modules/second/node_modules/shared/package.json": formatManifest("shared"),
  "node_modules/second/node_modules/shared/index.js": `module.exports = "nested";`,
  "node_modules/shared/package.json": formatManifest("shared"),
  "node_modules/shared/index.js": `module.exports = "hoisted";`,
};

async function install() {
  const [root, folder] = [temporaryFolder(), temporaryFolder()];
  for (const [file, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, file)), { recursive: true });
    await writeFile(join(root, file), text);
  }
  return {
    root,
    folder,
    copy: () => copyProgram({ root, paths: ["package.json", "node"] }, folder),
  };
}

test("a copy runs with the same packages after the installation is gone", async () => {
  const { root, copy } = await install();
  const main = join(await copy(), "node/main.js");
  await rm(root, { recursive: true });
  expect(createRequire(import.meta.url)(main)).toEqual(["hoisted", "nested"]);
});

test.each(["node/main.js", "node_modules/shared/added.js"])(
  "a copy is reused until %s is written",
  async (file) => {
    const { root, folder, copy } = await install();
    const first = await copy();
    expect(await copy()).toBe(first);
    await writeFile(join(root, file), "");
    const second = await copy();
    expect(second).not.toBe(first);

    await writeFile(join(folder, "notes.txt"), "");
    await removeOtherCopies(second);
    expect((await readdir(folder)).toSorted()).toEqual([basename(second), "notes.txt"]);
  },
);

test("a copy that a power cut has left with an empty file is made again", async () => {
  const { copy } = await install();
  await writeFile(join(await copy(), "node/main.js"), "");
  const main = join(await copy(), "node/main.js");
  expect(createRequire(import.meta.url)(main)).toEqual(["hoisted", "nested"]);
});

test("a missing package is named", async () => {
  const { root, copy } = await install();
  await rm(join(root, "node_modules/shared"), { recursive: true });
  await expect(copy()).rejects.toThrow("the package shared is missing");
});
