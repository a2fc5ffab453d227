import { expect, test } from "vitest";
import { listKeysWithOption } from "../../../node/src/framework/command.ts";
import {
  loadBuiltIn,
  noExternalSystems,
  validateDisabledServices,
} from "../../../node/src/services/load.ts";
import { services } from "../../../node/src/services/registry.ts";
import { isWithin } from "../../../node/src/store/bytes.ts";

const names = services.map(({ name }) => name);

test.each([...names.map((name) => [[name]]), [names]])(
  "clients cannot write a service's guarded keys even if %j is disabled",
  async (off) => {
    const left = await loadBuiltIn(noExternalSystems, off);
    expect(left.filter(({ name }) => off.includes(name))).toEqual([]);
    const guarded = listKeysWithOption("guarded", left);
    const open = listKeysWithOption("guarded", services).filter(
      ({ from }) => !guarded.some((keys) => isWithin(from, keys)),
    );
    expect(open).toEqual([]);
  },
);

test("a service can be disabled only together with the services that depend on it", () => {
  expect(validateDisabledServices(names, noExternalSystems)).toBeNull();
  expect(validateDisabledServices(["workers", "reputation"], noExternalSystems)).toMatch(
    /^jobs needs workers/,
  );
  expect(validateDisabledServices(["job"], noExternalSystems)).toMatch(
    /^expected some of counter, .* got "job"/,
  );
  expect(
    validateDisabledServices(names, { ...noExternalSystems, databaseUrl: "postgres://a/b" }),
  ).toMatch(/mirror/);
});
