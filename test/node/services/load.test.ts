import { expect, test } from "vitest";
import { listKeysWithOption } from "../../../node/src/framework/command.ts";
import {
  loadBuiltIn,
  nothingOutside,
  refuseSwitchingOff,
} from "../../../node/src/services/load.ts";
import { services } from "../../../node/src/services/registry.ts";
import { isWithin } from "../../../node/src/store/bytes.ts";

const names = services.map(({ name }) => name);

test.each([...names.map((name) => [[name]]), [names]])(
  "without %j, clients still cannot write guarded keys",
  async (off) => {
    const left = await loadBuiltIn(nothingOutside, off);
    expect(left.filter(({ name }) => off.includes(name))).toEqual([]);
    const guarded = listKeysWithOption("guarded", left);
    const open = listKeysWithOption("guarded", services).filter(
      ({ from }) => !guarded.some((keys) => isWithin(from, keys)),
    );
    expect(open).toEqual([]);
  },
);

test("a service can be disabled only together with those that need it", () => {
  expect(refuseSwitchingOff(names, nothingOutside)).toBeNull();
  expect(refuseSwitchingOff(["workers", "reputation"], nothingOutside)).toMatch(
    /^jobs needs workers/,
  );
  expect(refuseSwitchingOff(["job"], nothingOutside)).toMatch(
    /^expected some of counter, .* got "job"/,
  );
  expect(refuseSwitchingOff(names, { ...nothingOutside, databaseUrl: "postgres://a/b" })).toMatch(
    /mirror/,
  );
});
