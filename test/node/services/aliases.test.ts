/** Aliases map the routes of earlier systems to current calls, depending on the request. */
import { expect, test } from "vitest";
import { aliases, services } from "../../../node/src/services/registry.ts";

const calls = new Map(services.flatMap((of) => of.calls.map((call) => [call.route, call])));

test("every alias points to an existing route", () => {
  const targets = aliases.flatMap((one) => ("to" in one ? [one] : Object.values(one.each)));
  const unknown = targets.map(({ to }) => to).filter((to) => !calls.has(to));
  // The node answers these itself.
  expect(unknown).toEqual(["GET /status", "GET /summary", "GET /peers/stats"]);
});
