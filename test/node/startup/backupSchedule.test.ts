import { expect, test } from "vitest";
import { CallError } from "../../../node/src/runtime/calls/calls.ts";
import { sendClaimCommand } from "../../../node/src/startup/backupSchedule.ts";

test("a leader that refuses a claim is reported as one of an earlier release", async () => {
  const fault = { code: "command.refused", reason: "no such service" } as const;
  const command = () => Promise.reject(new CallError(fault, "the leader refused the request"));
  const sending = sendClaimCommand({ command }, { step: "claim", attempt: "a", dueMs: 0 });
  await expect(sending).rejects.toThrow("the leader runs an earlier release");
});
