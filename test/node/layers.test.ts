/** The rules for imports. node/README.md and scripts/README.md explain the layers. */
import { readFileSync } from "node:fs";
import { relative } from "node:path";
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
  ["optionalSystems"],
  ["commands"],
  ["lab"],
  ["local"],
  ["operations"],
  ["clusterAccess"],
  ["contracts"],
  ["lib"],
  [".."],
];
/** Modules that may import no package at all. */
const pureModules = ["stateMachine", "consensus", "errors", "store"];
/** The commands that run, show or test a cluster on this machine. All others are for operators. */
const localCommands = [
  "app",
  ...["start", "stop", "status", "members"],
  ...["fault", "demo", "chaos", "soak", "bench", "sim", "rehearsal"],
];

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
      .filter(({ from, to }) => isLayered(from) && to !== "scripts/optionalSystems.ts")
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
  ])("in %s, no subfolders that match %s import each other", (folder, pattern) => {
    const imports = listImports(folder)
      .filter(({ from }) => pattern.test(from))
      .map(({ from, to }) => ({ from: findModule(folder, from), to: findModule(folder, to) }))
      .filter(({ from, to }) => from !== to);
    expect(findCycles(imports)).toEqual([]);
  });
});

describe("the commands", () => {
  const folder = "scripts/commands";
  // These are not commands: they find the one that the user named.
  const dispatchers = ["table", "deployOrRehearse"];
  const imports = listImports(folder).filter(
    ({ from }) => !dispatchers.includes(findModule(folder, from)),
  );

  test("no command imports another", () => {
    const sideways = imports.filter(
      ({ from, to }) =>
        !["..", "shared", findModule(folder, from)].includes(findModule(folder, to)),
    );
    expect(sideways.map(format)).toEqual([]);
  });

  test("no operator command imports the lab, the local cluster, the simulator or tests", () => {
    const forbidden = imports
      .filter(({ from }) => !localCommands.includes(findModule(folder, from)))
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
  const isCore = (file: string) => !["services", "console"].includes(findModule(node, file));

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
