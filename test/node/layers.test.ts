/** The rules for imports. node/README.md and scripts/README.md explain the layers. */
import { globSync, readFileSync } from "node:fs";
import { dirname, relative } from "node:path";
import { describe, expect, test } from "vitest";
import { services } from "../../node/src/services/registry.ts";
import {
  findCycles,
  type Import,
  listImports,
  listSources,
  readSpecifiers,
} from "../support/imports.ts";

/** Outermost first. A module may import from itself or from a layer below, but never from a sibling. */
type Layers = readonly (readonly string[])[];

const node = "node/src";
const nodeLayers: Layers = [
  ["main"],
  ["runNode"],
  ["startNode"],
  ["startup", "testing"],
  ["chain", "config", "http", "storage", "tee", "telemetry", "transport"],
  ["runtime"],
  ["optional"],
  ["services"],
  ["sealed"],
  ["framework"],
  ["stateMachine"],
  ["store"],
  ["consensus"],
  ["errors", "lib"],
];
/** The last layer is everything outside the scripts. */
const scriptLayers: Layers = [
  ["dstack-cluster"],
  ["main"],
  ["program", "examples", "build"],
  ["commands", "optionalSystems"],
  ["optional"],
  ["lab", "members"],
  ["local"],
  ["doctor", "logs", "move", "new", "owner", "signIn"],
  ["deploy"],
  ["backup", "connect", "diagnoses"],
  ["store"],
  ["verify"],
  ["deploymentState"],
  ["release"],
  ["clusterAccess"],
  ["contracts"],
  ["lib"],
  [".."],
];
/** Modules that may import no package at all. */
const pureModules = ["stateMachine", "consensus", "errors", "store"];
/** Only these import the optional systems. The commands have a table of their own, because they import the core. */
const nodeTable = `${node}/services/optional.ts`;
const hookTable = "scripts/optionalSystems.ts";
const commandTable = "scripts/commands/table.ts";

/** The folder or file directly below `folder` that holds `path`. */
function findModule(folder: string, path: string): string {
  const [name = ""] = relative(folder, path).split("/");
  return name.replace(/\.[jt]s$/, "");
}

function format({ from, to }: Import): string {
  return `${from} -> ${to}`;
}

describe.each([
  [node, nodeLayers],
  ["scripts", scriptLayers],
])("in %s", (folder, layers) => {
  const findLayer = (path: string) =>
    layers.findIndex((layer) => layer.includes(findModule(folder, path)));

  // The console runs in browsers, and imports only types from outside its folder.
  const isLayered = (file: string) => !file.startsWith(`${node}/console/`);

  test("every module is assigned to a layer", () => {
    expect(listSources(folder).filter((file) => isLayered(file) && findLayer(file) < 0)).toEqual(
      [],
    );
  });

  test("imports point only to the same layer or to inner layers", () => {
    const outward = listImports(folder)
      .filter(({ from, to }) => isLayered(from) && from !== nodeTable && to !== hookTable)
      .filter(({ from, to }) => findModule(folder, from) !== findModule(folder, to))
      .filter(({ from, to }) => findLayer(to) <= findLayer(from));
    expect(outward.map(format)).toEqual([]);
  });
});

describe("import cycles", () => {
  test("an import cycle is reported with its files", () => {
    const imports = ["ab", "bc", "ad", "dc", "cb"].map(([from = "", to = ""]) => ({ from, to }));
    expect(findCycles(imports)).toEqual(["b -> c -> b"]);
  });

  test("no files import each other in a cycle, not even their types", () => {
    const imports = ["node", "scripts", "simulator", "test"].flatMap(listImports);
    expect(findCycles(imports)).toEqual([]);
  });

  test.each([
    [`${node}/http`, /\/http\/(?:auth|credentials|etcd)\//],
    [`${node}/services`, /\/services\//],
    [`${node}/optional`, /\/optional\//],
  ])("in %s, no subfolders that match %s import each other", (folder, pattern) => {
    const imports = listImports(folder)
      .filter(({ from }) => pattern.test(from))
      .map(({ from, to }) => ({ from: findModule(folder, from), to: findModule(folder, to) }))
      .filter(({ from, to }) => from !== to);
    expect(findCycles(imports)).toEqual([]);
  });
});

test("only the tables import the optional systems", () => {
  const importers = ["node", "scripts", "simulator", "test"]
    .flatMap(listImports)
    .filter(({ from, to }) => to.includes("/optional/") && !from.includes("/optional/"))
    // The examples are users' programs. The console's pages take only types, through one file.
    .filter(({ from }) => !/^(?:scripts\/examples\/|node\/browser\/responses\.ts)/.test(from));
  const tables = [nodeTable, hookTable, commandTable];
  expect(importers.filter(({ from }) => !tables.includes(from)).map(format)).toEqual([]);
});

test("no contract or contract's test of the core imports an optional one", () => {
  const importers = globSync("contracts/{src,test}/**/*.sol", { exclude: ["**/optional"] }).filter(
    (file) => readSpecifiers(file).some((specifier) => specifier.includes("optional/")),
  );
  expect(importers).toEqual([]);
});

describe("the commands", () => {
  const imports = listImports("scripts").filter(
    ({ from }) => !from.startsWith("scripts/commands/"),
  );

  test("a command's options and program are imported only from within its folder", () => {
    const entries = listImports("scripts/commands")
      .filter(({ from, to }) => from === commandTable && !to.startsWith("scripts/lib/"))
      .map(({ to }) => to);
    const sideways = imports.filter(
      ({ from, to }) => entries.includes(to) && !from.startsWith(`${dirname(to)}/`),
    );
    expect(sideways.map(format)).toEqual([]);
  });

  test("no operator command imports the lab, the local cluster, the simulator or tests", () => {
    const local =
      /^scripts\/(?:build|contracts\/kms|lab|local|members\/\w+\.ts|program|optionalSystems|optional\/jobs\/(?:chaos|demo))/;
    const forbidden = imports
      .filter(({ from }) => !local.test(from))
      .filter(({ to }) => /^(?:scripts\/(?:lab|local)|simulator|test)\//.test(to));
    expect(forbidden.map(format)).toEqual([]);
  });
});

test("the pure modules import no package", () => {
  const packages = listSources(node)
    .filter((file) => pureModules.includes(findModule(node, file)))
    .flatMap((file) => readSpecifiers(file).filter((specifier) => !specifier.startsWith(".")));
  expect(packages).toEqual([]);
});

test("only runNode.ts reads the environment variables", () => {
  const readers = listSources(node).filter((file) =>
    // The program of the second load assigns its own.
    /process\.env(?![.\w]* = )/.test(readFileSync(file, "utf8")),
  );
  expect(readers).toEqual([`${node}/runNode.ts`]);
});

describe("the core of the node knows no service", () => {
  const isCore = (file: string) =>
    !["services", "optional", "console"].includes(findModule(node, file));

  test("only the start-up code imports from the services folder, and only the list of services", () => {
    const imported = listImports(node)
      .filter(({ from, to }) => isCore(from) && findModule(node, to) === "services")
      // No node loads it. It simulates the chain for the library that users' services import.
      .filter(({ from }) => from !== `${node}/testing/contracts.ts`)
      .map(({ from, to }) => `${findModule(node, from)} -> ${to}`);
    expect(new Set(imported)).toEqual(new Set([`startup -> ${node}/services/load.ts`]));
  });

  test("no file of the core names a service's route", () => {
    const prefixes = new Set(
      services.flatMap(({ calls }) => calls.map(({ path }) => path.split("/:")[0])),
    );
    // After a letter, it is part of another path or of a key.
    const route = new RegExp(`(?<![\\w/.-])(?:${[...prefixes].join("|")})(?![\\w.-])`);
    expect(route.test('"POST /increment"')).toBe(true);
    const naming = listSources(node)
      .filter(isCore)
      .filter((file) => route.test(readFileSync(file, "utf8")));
    expect(naming).toEqual([]);
  });
});
