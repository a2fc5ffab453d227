import { expect, test } from "vitest";
import type { SpecInput } from "../../../../scripts/operations/deployments/composeFile.ts";
import { findHostNameWarnings } from "../../../../scripts/operations/deployments/composeNames.ts";

const findWarnings = (settings: Partial<SpecInput>, neighbours = ["db"]) =>
  findHostNameWarnings([{ name: "web", neighbours, fullSpec: { image: "web:1", ...settings } }]);

test.each([
  [{ env: { URL: "postgres://ann:secret@db/shop" } }, "URL"],
  [{ env: { URL: "http://db" } }, "URL"],
  [{ env: { PEERS: "a:1,db:5432" } }, "PEERS"],
  [{ env: { PGHOST: "db" } }, "PGHOST"],
  [{ command: ["--store", "db:5432"] }, "its command"],
])("another service's name used as a host causes a warning: %j", (settings, place) => {
  expect(findWarnings({ ...settings, uses: ["db"] })).toContain(
    `  web has the host db in ${place}, and will not reach it.`,
  );
});

test.each(["db", "db.cluster:9000", "http://db.cluster", "postgres://db:1234@other/db", "my-db:1"])(
  "the value %s is not mistaken for another service's host name",
  (VALUE) => {
    expect(findWarnings({ env: { VALUE }, uses: ["db"] })).toEqual([]);
  },
);

test("a project without fronts (load balancers) gets advice on reaching other services, and a single service does not", () => {
  expect(findWarnings({}).join(" ")).toMatch(/Compose names.*--uses api/);
  expect(findWarnings({}, [])).toEqual([]);
});
