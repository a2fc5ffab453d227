/** The checks of a gateway key that come before its quote. test/cluster/privacy.test.ts has the others. */

import { expect, test, vi } from "vitest";
import type { MemberRecord } from "../../../../node/src/runtime/ports.ts";
import type { KeyStatement } from "../../../../node/src/services/privacy/keyStatement.ts";
import { checkKeysBy } from "../../../../scripts/operations/verify/keys.ts";
import { onChain, records, stranger } from "../../commands/verify/samples.ts";

vi.mock("../../../../scripts/operations/verify/contract.ts", () => ({
  openContract: () => ({ read: async () => ({ ...onChain, members }) }),
}));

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
