import { expect, test } from "vitest";
import { readServices } from "./read.ts";

function read(services: Readonly<Record<string, object>>) {
  const entries = Object.entries(services).map(([name, keys]) => [name, { image: "a:1", ...keys }]);
  return readServices({ name: "shop", services: Object.fromEntries(entries) });
}

const alias = (network: string) => ({ networks: { [network]: { aliases: ["db"] } } });

test.each([
  ["two links", { pg: {}, my: {}, app: { links: ["pg:db"] }, report: { links: ["my:db"] } }],
  ["a link and a service", { pg: {}, db: {}, app: { links: ["pg:DB"] } }],
  ["aliases on separate networks", { pg: alias("left"), my: alias("right") }],
  ["an alias and a service on another network", { pg: alias("left"), db: {} }],
])("a name that means different services to different callers is refused: %s", async (_, file) => {
  await expect(read(file)).rejects.toThrow(/the name db also leads to \w+/i);
});

test("services on the same network may share an alias, and callers may share a link", async () => {
  const link = { links: ["one:primary", "two"] };
  const services = await read({ one: alias("back"), two: alias("back"), a: link, b: link });
  expect(services.map(({ settings }) => settings.hostNames)).toEqual([
    ["one", "db", "primary"],
    ["two", "db"],
    ["a"],
    ["b"],
  ]);
});

test("a hostname that is not unique takes no connections from another service", async () => {
  const box = { hostname: "box" };
  const services = await read({ db: {}, app: { hostname: "db" }, a: box, b: box });
  expect(services.map(({ settings }) => settings.hostNames)).toEqual([
    ["db"],
    ["app"],
    ["a"],
    ["b"],
  ]);
  expect(services[1]).toMatchObject({
    settings: { hostname: "db" },
    notes: [expect.stringContaining("db is not unique")],
  });
});
