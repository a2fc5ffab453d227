/**
 * Compares what the schema, docs/configuration.md, the text that the compose hash covers, and docs/security.md say
 * about a node's variables. None may have a variable that the others lack.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { readConfig, variableNames } from "../../../node/src/config/config.ts";
import { hostSettableVariables } from "../../../node/src/config/hostVariables.ts";

const readRepoFile = (path: string) =>
  readFileSync(join(import.meta.dirname, "../../..", path), "utf8");
const sorted = (names: readonly string[]) => [...names].sort();
const findVariableNames = (cell: string) =>
  [...cell.matchAll(/`([A-Z][A-Z0-9_]+)`/g)].map(([, name = ""]) => name);

function readSection(path: string, heading: string): string {
  const [, from = ""] = readRepoFile(path).split(`\n${heading}\n`);
  return from.split(/\n##/)[0] ?? "";
}

const page = readRepoFile("docs/configuration.md");
const introduction = page.slice(0, page.indexOf("\n## "));
/** Name, meaning and default of each row. */
const documented = page
  .split("\n")
  .filter((line) => line.startsWith("| `"))
  .map((line) => line.slice(2, -2).split(" | "));
const variablesInSection = (heading: string) =>
  readSection("docs/security.md", heading)
    .split("\n")
    .filter((line) => line.startsWith("| `"))
    .flatMap((line) => findVariableNames(line.split(" | ")[0] ?? ""));
const container = parse(readRepoFile("compose/dstack.yaml")).services.node.environment as Readonly<
  Record<string, string>
>;
const isHostSettable = (value: string) => value.includes("$");
const required = {
  RPC_URLS: "https://a",
  CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
  ENDPOINT: "https://b",
  PEER_ENDPOINT: "b:1",
};

test("the docs list every variable once, with its actual default", () => {
  expect(sorted(documented.flatMap(([names = ""]) => findVariableNames(names)))).toEqual(
    sorted(variableNames),
  );
  const defaults = documented.flatMap(([names = "", , cell = ""]) => {
    const literals = cell.split(", ").map((each) => /^`(.+)`$|^(\d+)$/.exec(each)?.slice(1));
    return findVariableNames(names).map((name, at) => [name, literals[at]?.join("")] as const);
  });
  const documentedDefaults = defaults.filter(([, value]) => value !== undefined);
  expect(documentedDefaults.length).toBeGreaterThan(variableNames.length / 3);
  expect(readConfig({ ...Object.fromEntries(documentedDefaults), ...required })).toEqual(
    readConfig(required),
  );
});

test("the measured compose file has every variable, with the node's own defaults", () => {
  expect(sorted(Object.keys(container))).toEqual(sorted(variableNames));
  const literals = Object.entries(container).filter(([, value]) => !isHostSettable(value));
  const own = {
    DATA_DIR: "/data",
    PEER_PORT: "8181",
    WALLET_SECRET: "/keys/wallet",
    TLS: "attested",
    ROOT_PASSWORD: "none",
  };
  expect(readConfig({ ...Object.fromEntries(literals), ...required })).toEqual(
    readConfig({ ...required, ...own }),
  );
  for (const [name, value] of Object.entries(own)) {
    expect(introduction).toContain(`\`${name}=${value}\``);
  }
});

test("the measured compose file lets the host set exactly the allowed variables", () => {
  const open = Object.keys(container).filter((name) => isHostSettable(container[name] ?? ""));
  expect(open).toEqual(hostSettableVariables);
  expect(findVariableNames(introduction)).toEqual(hostSettableVariables);
});

test("the security page describes the threat from a host for every variable", () => {
  const left = variablesInSection("### What the host chooses");
  const fixed = variablesInSection("### What the compose file fixes");
  expect(left).toEqual(hostSettableVariables);
  expect(sorted([...left, ...fixed])).toEqual(sorted(variableNames));
});
