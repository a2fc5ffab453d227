import { expect, test } from "vitest";
import { service, table, value, z } from "../../../node/src/framework/service.ts";
import type { Rows } from "../../../node/src/framework/tables.ts";
import { createApp } from "../../../node/src/http/app.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { loneStore } from "../../support/loneStore.ts";
import { fixture } from "../http/fixture.ts";

type Narrow = (bids: Rows<number>, own: Pick<Rows<number>, "entries">) => unknown;

const narrowings: [string, Narrow][] = [
  ["a copy", (bids, own) => ({ ...bids, ...own })],
  ["an heir", (bids, own) => Object.setPrototypeOf(own, bids)],
  ["a changed table", (bids, own) => Object.assign(bids, own)],
  ["a proxy", (bids) => new Proxy(bids, {})],
  ["a map", (_, own) => new Map(own.entries())],
];

test.each(narrowings)(
  "a watch that returns %s with fewer rows fails in tests, reads and streams",
  async (_, narrow) => {
    const auction = service("auction", { bids: table(z.int()) }).watch(
      "GET /bids/:who",
      ({ bids, params }) => {
        const { entries } = bids;
        return narrow(bids, { entries: () => entries(`${params.who}/`) }) as Rows<number>;
      },
    );
    expect(() => inMemory([auction]).call("GET /bids/:who", { params: { who: "ada" } })).toThrow(
      /returned no table|read only/,
    );
    const app = createApp({ ...fixture({ store: loneStore({}, [auction]) }), services: [auction] });
    for (const accept of ["application/json", "text/event-stream"])
      expect((await app.request("/bids/ada", { headers: { accept } })).status, accept).toBe(500);
  },
);

test.each(narrowings)("a watch that returns %s of an owner's rows fails", (_, narrow) => {
  const auction = service("auction", { bids: table(z.int()) }).watch("GET /bids", ({ bids }) => {
    const own = bids.under("ada");
    const { entries } = own;
    return narrow(own, { entries: () => entries("open") }) as Rows<number>;
  });
  expect(() => inMemory([auction]).call("GET /bids")).toThrow(/returned no table|read only/);
});

test("a watch that returns a value fails", () => {
  const notes = service("notes", { note: value(z.string()) }).watch(
    "GET /note",
    ({ note }) => note as never,
  );
  expect(() => inMemory([notes]).call("GET /note")).toThrow("returned no table");
});
