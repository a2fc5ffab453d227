/** An error's message may quote a private row, so it reaches neither the operator nor the log. */
import { expect, test } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { describeFailure } from "../../../../node/src/runtime/hosting/failures.ts";
import {
  describeUncaught,
  runAsService,
} from "../../../../node/src/runtime/hosting/serviceHost.ts";
import { WalletError } from "../../../../node/src/runtime/hosting/sharedWallet.ts";

const open = service("open", { bids: table(z.int()) });
const sealed = service("sealed", { bids: table(z.int(), { private: true }) });
const error = new Error("Ada bids 4711");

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
