import { keccak256 } from "viem/utils";
import { expect, test } from "vitest";
import { createRegistration } from "../../../../node/src/chain/contract/registration.ts";
import { bootKey } from "../../../../node/src/consensus/state/ids.ts";

test("a registration contains the quote's keccak256 hash and the boot's fields unchanged", () => {
  const boot = {
    instanceId: "11".repeat(20),
    bootKey: bootKey("0b".repeat(32)),
    endpoint: "http://127.0.0.1:8081",
    peerEndpoint: "127.0.0.1:8181",
  };
  const quote = "040002008100";
  expect(createRegistration(boot, quote)).toEqual({ ...boot, quoteHash: keccak256(`0x${quote}`) });
});
