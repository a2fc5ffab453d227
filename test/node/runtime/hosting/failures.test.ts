/** An error's message may quote a private row, so it reaches neither the operator nor the log. */

import { expect, onTestFinished, test } from "vitest";
import { setShowsErrors } from "../../../../node/src/errors.ts";
import { concealError } from "../../../../node/src/framework/privateTables.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { describeFailure } from "../../../../node/src/runtime/hosting/failures.ts";
import {
  createServiceWarn,
  describeUncaught,
  runAsService,
} from "../../../../node/src/runtime/hosting/serviceHost.ts";
import { WalletError } from "../../../../node/src/runtime/hosting/sharedWallet.ts";

const open = service("open", { bids: table(z.int()) });
const sealed = service("sealed", { bids: table(z.int(), { private: true }) });
const error = new Error("Ada bids 4711");

test("a timer that has thrown is described by its exception's message", () => {
  const error = new CallError(
    { code: "command.failed", reason: "lots: a mistake" },
    "the service refused the command",
  );
  expect(describeFailure({ fields: {} }, error).message).toBe("lots: a mistake");
});

test("an effect's error is shown, unless its service has private tables", () => {
  expect(describeFailure(open, error)).toEqual({ reason: "other", message: "Ada bids 4711" });
  expect(describeFailure(sealed, error).message).toMatch(/^the message is withheld/);
});

test("a wallet's reason is shown without amounts for a service with private tables", () => {
  const cause = new WalletError("funds", "add funds", "it needs 4711");
  expect(describeFailure(open, cause).message).toBe("add funds (it needs 4711)");
  for (const thrown of [cause, new Error("Ada is not paid", { cause })])
    expect(describeFailure(sealed, thrown)).toEqual({ reason: "funds", message: "add funds" });
});

test("an uncaught exception is logged without its message if its service has private tables", () => {
  const describeAs = (name: string) =>
    runAsService(name, () => describeUncaught(error, [open, sealed]));
  expect(describeAs("open")).toContain("Ada bids 4711");
  expect(describeAs("sealed")).not.toContain("Ada");
});

test.each([
  ["an error's name", Object.assign(new Error("no"), { name: "Ada" })],
  ["a function's name", { Ada: () => new Error("no") }.Ada()],
  ["a refusal", new CallError({ code: "command.refused", reason: "Ada" }, "Ada")],
])("%s is not logged, even if a private service throws outside its context", (_, thrown) => {
  const logged = describeUncaught(thrown, [open, sealed]);
  expect(logged).toContain("failures.test.ts");
  expect(logged).not.toContain("Ada");
});

test("the node's own unexpected error is logged with its type, but without its message", () => {
  const logged = describeUncaught(new SyntaxError('"Ada" is not valid JSON'), [open]);
  expect(logged).toMatch(/^SyntaxError: the message is withheld.*\n {4}at .*failures.test.ts/);
});

test("a private service's warning is logged only by its place", () => {
  const logged: unknown[] = [];
  const log = { warn: (...line: unknown[]) => void logged.push(line) };
  for (const each of [open, sealed]) createServiceWarn(log, each)({ bid: 4711 }, "Ada bids");
  expect(logged).toEqual([
    [{ service: "open", bid: 4711 }, "Ada bids"],
    [
      { service: "sealed", at: expect.stringContaining("failures.test.ts") },
      expect.not.stringContaining("Ada"),
    ],
  ]);
});

test("on simulated hardware, errors and warnings keep their messages", () => {
  setShowsErrors(true);
  onTestFinished(() => setShowsErrors(false));
  expect(concealError(sealed, error)).toBe(error);
  expect(describeFailure(sealed, error).message).toBe("Ada bids 4711");
  for (const each of [open, sealed]) expect(describeUncaught(error, [each])).toContain("Ada bids");
  const logged: unknown[] = [];
  createServiceWarn({ warn: (...line) => void logged.push(line) }, sealed)({ bid: 4711 }, "Ada");
  expect(logged).toEqual([[{ service: "sealed", bid: 4711 }, "Ada"]]);
});
