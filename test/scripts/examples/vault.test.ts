/** The rules of the example vault, in memory. `test/cluster/vault.test.ts` has the hosts and root. */
import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import type * as example from "../../../scripts/examples/privateState/vault.ts";
import { sharedFolder } from "../../support/folders.ts";
import { copyVault, vaultPath } from "../../support/vaultExample.ts";

const { default: vault }: typeof example = await import(
  pathToFileURL(copyVault(sharedFolder())).href
);
const params = { name: "door" };

function createVault() {
  const cluster = inMemory([vault]);
  const create = () =>
    cluster.call("PUT /vaults/:name", { params, body: { pin: "4711", secret: "s3" } });
  const guess = (pin: string) =>
    cluster.call("POST /vaults/:name/guesses", { params, body: { pin } });
  const redeem = (ticket: string, more = {}) =>
    cluster.call("POST /tickets", { body: { ticket, ...more } }).body;
  create();
  return { cluster, create, guess, redeem };
}

test("the vault has fewer than 40 lines", () => {
  expect(readFileSync(vaultPath, "utf8").trimEnd().split("\n").length).toBeLessThan(40);
});

test("three wrong guesses lock the vault, however often the right PIN opens it in between", () => {
  const { create, guess, redeem } = createVault();
  for (const triesLeft of [2, 1, 0]) {
    const { ticket } = guess("4711").body;
    expect(redeem(ticket)).toEqual({ secret: "s3" });
    expect(redeem(ticket)).toMatchObject({ code: "ticket.unknown" });
    const wrong = guess("1111").body;
    expect([wrong.triesLeft, redeem(wrong.ticket)]).toEqual([triesLeft, { secret: null }]);
  }
  expect(create().body.code).toBe("vault.exists");
  expect(guess("4711").body.code).toBe("vault.locked");
});

test("a right ticket that is kept for later makes up for no wrong guess", () => {
  const { guess, redeem } = createVault();
  const [kept] = ["4711", "1111", "2222"].map((pin) => guess(pin).body.ticket);
  expect(redeem(kept)).toEqual({ secret: "s3" });
  expect(guess("3333").body.triesLeft).toBe(0);
});

test("equal histories give different tickets", () => {
  expect(createVault().guess("1111").body.ticket).not.toBe(createVault().guess("1111").body.ticket);
});

test("after a recovery, an old ticket tests no other PIN, and there are no new tickets", () => {
  const { cluster, guess, redeem } = createVault();
  const { ticket } = guess("1111").body;
  const backup = cluster.backup();
  redeem(ticket);
  cluster.recover(backup);
  expect(redeem(ticket, { pin: "4711" })).toEqual({ secret: null });
  expect(guess("4711").body.code).toBe("command.refused");
});
