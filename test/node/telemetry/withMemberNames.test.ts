import { expect, test } from "vitest";
import { createLogger } from "../../../node/src/telemetry/logger.ts";
import { withMemberNames } from "../../../node/src/telemetry/withMemberNames.ts";

test("a log line has the names and slots of this node and other members, once the contract lists them", () => {
  const lines: unknown[] = [];
  const destination = { write: (line: string) => void lines.push(JSON.parse(line)) };
  const members = new Map<string, { readonly name: string; readonly slot: number }>();
  const log = withMemberNames(createLogger({ level: "info", destination }), {
    ownWallet: () => "0xaa",
    findName: (wallet) => members.get(wallet)?.name,
    findSlot: (wallet) => members.get(wallet)?.slot,
  }).child({ part: "consensus" });
  const fields = { leader: "0xbb", stranger: "0xcc" };

  log.info(fields, "before");
  members.set("0xaa", { name: "node1", slot: 2 }).set("0xbb", { name: "node3", slot: 0 });
  log.warn(fields, "after");

  const [before, after] = lines;
  for (const field of ["node", "slot", "leaderName", "leaderSlot"]) {
    expect(before).not.toHaveProperty(field);
  }
  expect(after).toMatchObject({ part: "consensus", node: "node1", slot: 2 });
  expect(after).toMatchObject({ leader: "0xbb", leaderName: "node3", leaderSlot: 0 });
  expect(after).not.toHaveProperty("strangerName");
  expect(after).not.toHaveProperty("strangerSlot");
});
