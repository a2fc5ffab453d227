/** Generates the tables of a node's variables: what they mean, and what a host could do with them. */
import { isDeepStrictEqual } from "node:util";
import { parse } from "yaml";
import { z } from "zod";
import { otherNames } from "../../../node/src/config/aliases.ts";
import type { NamedDeclaration } from "../../../node/src/config/declaration.ts";
import { hostDeclarations } from "../../../node/src/config/hostVariables.ts";
import type { Environment } from "../../../node/src/config/values.ts";
import { declarations } from "../../../node/src/config/variables.ts";
import { builtInNames, listDependencies } from "../../../node/src/services/catalog.ts";
import { type Pages, readText } from "./files.ts";
import { fillSections, formatTable } from "./markdown.ts";
import { escapeText, formatCode, rebaseLinks } from "./text.ts";

const configurationPath = "docs/reference/configuration.md";
const environmentPath = "docs/security/hosts-and-network.md";
const dayMs = 86_400_000;
const explainedOnce = /^a whole number from |, such as 512MiB.*|, separated by commas$/;

export function generateVariablePages(): Pages {
  return new Map([
    [configurationPath, fillConfiguration()],
    [environmentPath, fillEnvironment()],
  ]);
}

function fillConfiguration(): string {
  const measured: Environment = parse(readText("compose/dstack.yaml")).services.node.environment;
  const groups = [...Map.groupBy(declarations, ({ group }) => group)].map(([group, variables]) => {
    const rows = variables.map((variable) => [
      formatCode(variable.name),
      rebaseLinks(variable.description, configurationPath),
      describeDefault(variable, measured[variable.name]),
      describeValues(variable),
    ]);
    return [group, formatTable([["variable", "meaning", "default", "values"], ...rows])];
  });
  return fillSections(readText(configurationPath), {
    ...Object.fromEntries(groups),
    "built-in-services": formatServices(),
    aliases: formatAliases(),
  });
}

/** @param composeValue the variable's entry in compose/dstack.yaml */
export function describeDefault(variable: NamedDeclaration, composeValue = ""): string {
  const { schema } = variable;
  const own = describeOwnDefault(variable);
  const onDstack = composeValue.replace(/^\$\{\w+:-(.*)\}$/, "$1");
  const isSame =
    onDstack === "" || isDeepStrictEqual(schema.safeParse(onDstack), schema.safeParse(undefined));
  return isSame ? own : `${own}; on dstack, ${formatCode(onDstack)}`;
}

function describeOwnDefault({ name, schema, whenUnset = "none" }: NamedDeclaration): string {
  const parsed = schema.safeParse(undefined);
  if (!parsed.success) return "required";
  const value = String(parsed.data ?? "");
  if (value === "") return whenUnset;
  const days = name.endsWith("_MS") ? Number(value) / dayMs : 0;
  return days > 1 ? `${formatCode(value)} (${days} days)` : formatCode(value);
}

function describeValues({ name, schema }: NamedDeclaration): string {
  const isWrapped = schema instanceof z.ZodDefault || schema instanceof z.ZodOptional;
  const expected = z.globalRegistry.get(isWrapped ? schema.unwrap() : schema)?.description;
  // The page says once that numbers are whole, and how to write sizes and lists.
  if (expected !== undefined) return escapeText(expected.replace(explainedOnce, ""));
  throw new Error(
    `The schema of ${name} does not describe its values. Use one of config/values.ts.`,
  );
}

function formatServices(): string {
  const needs = builtInNames
    .filter((name) => listDependencies(name).length > 0)
    .map((name) => [formatCode(name), formatCode(...listDependencies(name))]);
  const table = formatTable([["service", "also needs"], ...needs]);
  return `The built-in services are ${formatCode(...builtInNames)}.\n\n${table}`;
}

function formatAliases(): string {
  const byVariable = Map.groupBy(Object.entries(otherNames), ([, name]) => name);
  const rows = [...byVariable].map(([name, entries]) => [
    formatCode(name),
    formatCode(...entries.map(([alias]) => alias)),
  ]);
  return formatTable([["variable", "aliases"], ...rows]);
}

function fillEnvironment(): string {
  const fixed = declarations.filter(({ setBy }) => setBy !== "host");
  return fillSections(readText(environmentPath), {
    host: formatThreats(["variable", "effect of a malicious setting"], hostDeclarations),
    fixed: formatThreats(["variables", "what a host could do if it controlled them"], fixed),
  });
}

function formatThreats(head: readonly string[], variables: readonly NamedDeclaration[]): string {
  const rows = [...Map.groupBy(variables, ({ threat }) => threat)].map(([threat, sharing]) => [
    formatCode(...sharing.map(({ name }) => name)),
    rebaseLinks(threat, environmentPath),
  ]);
  return formatTable([head, ...rows]);
}
