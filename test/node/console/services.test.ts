/** How the console groups routes, and what it says about effects and wallets. */
import { expect, test } from "vitest";

type Route = { readonly method: string; readonly path: string; readonly about: string };

// The console is type-checked separately, with the browser's types.
const folder = "../../../node/src/console";
const { groupRoutes, describeFailing, walletColumns } = {
  ...(await import(`${folder}/routes.js`)),
  ...(await import(`${folder}/effects.js`)),
} as {
  groupRoutes(routes: readonly Route[], filter: string): readonly [string, readonly Route[]][];
  describeFailing(effects: readonly object[]): string;
  walletColumns: {
    Balance(wallet: object): unknown;
    Pending: { links(wallet: object): readonly { readonly text: string }[] };
  };
};

const routes = [
  { method: "GET", path: "/api/jobs", about: "alias of GET /api/v1/jobs" },
  { method: "GET", path: "/status", about: "this node" },
  { method: "GET", path: "/api/v1/jobs", about: "jobs: all jobs" },
  { method: "POST", path: "/api/v1/jobs", about: "jobs: creates a job" },
  { method: "GET", path: "/counter", about: "counter: its value" },
];

const countByGroup = (filter: string) =>
  groupRoutes(routes, filter).map(([name, group]) => `${name} ${group.length}`);

test("routes are grouped by service, before the node's own routes and the aliases", () => {
  expect(countByGroup("")).toEqual(["counter 1", "jobs 2", "The node itself 1", "Aliases 1"]);
});

test("a search for routes keeps those that contain all its words", () => {
  expect(countByGroup("post JOBS")).toEqual(["jobs 1"]);
});

test("the warning about failing effects names their services and the oldest age", () => {
  const effects = [
    { service: "payer", count: 2, ageMs: 5_000 },
    { service: "payer", count: 1, ageMs: 480_000 },
  ];
  expect(describeFailing(effects)).toBe("3 effects of payer are failing. The oldest is 8 min old.");
  expect(describeFailing([])).toBe("");
});

test("a wallet is shown with its balance and its first pending transactions", () => {
  expect(walletColumns.Balance({ balance: "500000000000000000" })).toBe("0.5 coins");
  expect(walletColumns.Balance({ balance: null })).toMatchObject({ tone: "warn" });
  const hash = `0x${"ab".repeat(32)}`;
  const pending = Array.from({ length: 7 }, (_, nonce) => ({ nonce, hash, ageMs: 9_000 }));
  const lines = walletColumns.Pending.links({ pending }).map(({ text }) => text);
  expect([lines[0], lines[5]]).toEqual(["nonce 0, 0xabab…abab, for 9 sec", "and 2 more"]);
});
