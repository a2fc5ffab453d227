/** The checks of a gateway key, without real quotes. test/cluster/optional/privacy.test.ts has those. */

import { expect, test, vi } from "vitest";
import { recoverTextSigner } from "../../../node/src/chain/signed/signatures.ts";
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import type { KeyStatement } from "../../../node/src/sealed/keyStatement.ts";
import { DisprovedError, requireAttested } from "../../../scripts/verify/attestedStatement.ts";
import { checkKeysBy } from "../../../scripts/verify/keys.ts";
import { onChain, records, stranger } from "./samples.ts";

vi.mock("../../../scripts/verify/contract.ts", () => ({
  openContract: () => ({ read: async () => ({ ...onChain, members }) }),
}));
vi.mock("../../../scripts/verify/attestedStatement.ts", async (original) => ({
  ...(await original()),
  requireAttested: vi.fn(),
}));
vi.mock("../../../node/src/chain/signed/signatures.ts", { spy: true });

const [revoked, relay, other] = records as readonly [MemberRecord, MemberRecord, MemberRecord];
const members = [{ ...revoked, revoked: true, endpoint: "no URL" }, relay, other];

test.each([
  ["a revoked member", revoked.id, relay.endpoint, "lists no such member"],
  ["a stranger", stranger, relay.endpoint, "lists no such member"],
  ["the relay", relay.id, relay.endpoint, "it is the relay's"],
  ["a member that has not signed it", other.id, relay.endpoint, "expected that member's signature"],
  ["a member behind an unlisted relay", other.id, "http://relay.example", "lists no member at"],
])("the key of %s is refused", async (_, member, url, reason) => {
  const check = checkKeysBy({ rpc: "http://127.0.0.1:1", contract: onChain.contract });
  const key = { member, config: "00", signature: `0x${"11".repeat(64)}1b` };
  await expect(check(key as unknown as KeyStatement, url)).rejects.toThrow(reason);
});

test.each([
  { error: new DisprovedError("a forged quote"), isDisproved: true },
  { error: new Error("no collateral"), isDisproved: false },
])("a signed key is refused for $error.message", async ({ error, isDisproved }) => {
  vi.mocked(recoverTextSigner).mockReturnValueOnce(other.id);
  vi.mocked(requireAttested).mockRejectedValueOnce(error);
  const check = checkKeysBy({ rpc: "http://127.0.0.1:1", contract: onChain.contract });
  const key = { member: other.id, config: "00" };
  const checking = check(key as unknown as KeyStatement, relay.endpoint);
  await expect(checking).rejects.toThrow(`the key of ${other.id}: ${error.message}`);
  await expect(checking).rejects.toSatisfy((one) => one instanceof DisprovedError === isDisproved);
});
