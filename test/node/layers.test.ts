import { globSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { describe, expect, test } from "vitest";
import { services } from "../../node/src/services/registry.ts";

/** Outermost first. A module may import from itself or from a row below, but never from a sibling. */
type Rows = readonly (readonly string[])[];
const root = "node/src";
const rows: Rows = [
  ["main"],
  ["compose"],
  ["parts", "testing"],
  ["files"],
  ["chain", "config", "http", "storage", "tee", "telemetry", "transport"],
  ["runtime"],
  ["services"],
  ["framework"],
  ["commands"],
  ["store"],
  ["consensus"],
  ["errors", "folder", "textFile", "walletSignature"],
];
/** `build` is for people who change the project. The last row is everything outside the scripts. */
const scriptRows: Rows = [
  ["main"],
  ["program", "examples"],
  ["commands", "build"],
  ["target"],
  ["testbed"],
  ["lib"],
  [".."],
];
/** Modules that may import no package at all. */
const pure = ["commands", "consensus", "errors", "store"];

const moduleOf = (path: string): string => path.split("/")[0]?.replace(/\.ts$/, "") ?? "";
const importsOf = (folder: string, file: string): string[] =>
  [...readFileSync(join(folder, file), "utf8").matchAll(/\b(?:from|import) ?\(?"([^"]+)"/g)].map(
    (match) => match[1] ?? "",
  );

const filesIn = (folder: string): string[] => globSync("**/*.ts", { cwd: folder });
const files = filesIn(root);

describe.each([
  [root, rows],
  ["scripts", scriptRows],
])("in %s", (folder, its) => {
  const rowOf = (name: string): number => its.findIndex((row) => row.includes(name));

  test("every module has a row", () => {
    expect(
      filesIn(folder)
        .map(moduleOf)
        .filter((name) => rowOf(name) < 0),
    ).toEqual([]);
  });

  test("imports point inward", () => {
    const outward = filesIn(folder).flatMap((file) =>
      importsOf(folder, file)
        .filter((specifier) => specifier.startsWith("."))
        .map((specifier) => relative(folder, join(folder, dirname(file), specifier)))
        .filter((target) => moduleOf(target) !== moduleOf(file))
        .filter((target) => rowOf(moduleOf(target)) <= rowOf(moduleOf(file)))
        .map((target) => `${file} -> ${target}`),
    );
    expect(outward).toEqual([]);
  });
});

test("the pure modules import no package", () => {
  const packages = files
    .filter((file) => pure.includes(moduleOf(file)))
    .flatMap((file) => importsOf(root, file).filter((specifier) => !specifier.startsWith(".")));
  expect(packages).toEqual([]);
});

test("no file but main reads the environment", () => {
  const readers = files.filter((file) =>
    readFileSync(join(root, file), "utf8").includes("process.env"),
  );
  expect(readers).toEqual(["main.ts"]);
});

describe("what clients can do is known to the services alone", () => {
  const others = files.filter((file) => moduleOf(file) !== "services");

  test("nobody but parts imports from there, and only the list of services", () => {
    const imported = others.flatMap((file) =>
      importsOf(root, file)
        .filter((specifier) => specifier.includes("/services/"))
        .map((specifier) => `${moduleOf(file)} -> ${specifier}`),
    );
    expect(new Set(imported)).toEqual(new Set(["parts -> ../services/load.ts"]));
  });

  test("no other file says one of their paths", () => {
    const begins = new Set(
      services.flatMap(({ calls }) => calls.map(({ path }) => path.split("/:")[0])),
    );
    // After a letter, it is part of another path or of a key.
    const said = new RegExp(`(?<![\\w/.-])(?:${[...begins].join("|")})(?![\\w.-])`);
    expect(said.test('"POST /increment"')).toBe(true);
    const sayers = others.filter((file) => said.test(readFileSync(join(root, file), "utf8")));
    expect(sayers).toEqual([]);
  });
});
