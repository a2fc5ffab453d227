import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { readConfig } from "../../node/src/config/config.ts";

/** With the defaults in the place of variables. */
function servicesIn(name: string) {
  const text = readFileSync(join(import.meta.dirname, "../../compose", name), "utf8");
  return parse(text.replaceAll(/\$\{\w+:-([^}]*)\}/g, "$1"), { merge: true }).services;
}

const cluster = servicesIn("cluster.yaml");
const overlay = servicesIn("mirror.yaml");
const nodes = Object.keys(cluster).filter((name) => name.startsWith("node"));

test.each(nodes)(
  "%s is configured with the URL and the password of a database that it can reach",
  (name) => {
    const read = readConfig({
      ...cluster[name].environment,
      ...overlay[name].environment,
      CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
    });
    if (!read.ok) throw new Error(read.problems.join("\n"));
    const url = new URL(read.config.databaseUrl ?? "");
    const database = overlay[url.hostname];
    expect(url.searchParams.get("password")).toBe(database.environment.PASSWORD);
    // On `front`, no container reaches another.
    const shared = database.networks.filter((network: string) => network in cluster[name].networks);
    expect(shared).toEqual(["back"]);
  },
);

test("the database is published only on localhost, and keeps its data in a volume", () => {
  const { ports, volumes, environment } = overlay.mirror;
  expect(ports).toEqual(["127.0.0.1:5440:5432"]);
  expect(environment.PGDATA).toMatch(new RegExp(`^${volumes[0].split(":")[1]}/`));
});
