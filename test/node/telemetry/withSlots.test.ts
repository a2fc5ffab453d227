import { expect, test } from "vitest";
import { createLogger } from "../../../node/src/telemetry/logger.ts";
import { withSlots } from "../../../node/src/telemetry/withSlots.ts";

test("a log line names this node and other members by their slots, once the contract lists them", () => {
  const lines: unknown[] = [];
  const destination = { write: (line: string) => void lines.push(JSON.parse(line)) };
  const slots = new Map<string, number>();
  const log = withSlots(
    createLogger({ level: "info", destination }),
    () => "0xaa",
    (wallet) => slots.get(wallet),
  ).child({ part: "consensus" });
  const fields = { leader: "0xbb", stranger: "0xcc" };

  log.info(fields, "before");
  slots.set("0xaa", 2).set("0xbb", 0);
  log.warn(fields, "after");

  const [before, after] = lines;
  expect(before).not.toHaveProperty("slot");
  expect(before).not.toHaveProperty("leaderSlot");
  expect(after).toMatchObject({ part: "consensus", slot: 2, leader: "0xbb", leaderSlot: 0 });
  expect(after).not.toHaveProperty("strangerSlot");
});
