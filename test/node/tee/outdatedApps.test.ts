import { expect, test } from "vitest";
import { createOutdatedApps } from "../../../node/src/tee/outdatedApps.ts";
import { recordingLog } from "../../support/recorders.ts";

test("the list of outdated apps is bounded, and many instances hide neither the earliest date nor another app", () => {
  const apps = createOutdatedApps(recordingLog().log, () => 0);
  for (let index = 0; index < 200; index += 1) {
    const machine = { instanceId: `${index}`, deviceId: `${index}` };
    apps.noteAccepted({ ...machine, appId: "large", tcbGraceEndsMs: index === 100 ? 5 : 9 });
    apps.noteAccepted({ ...machine, appId: `app${index}`, tcbGraceEndsMs: 9 });
  }
  const deadlines = apps.listDeadlines(1);
  expect(deadlines).toHaveLength(128);
  expect(deadlines[0]).toMatchObject({ subject: "large", remainingMs: 4 });
  expect(deadlines[0]?.deviceIds).toHaveLength(16);
});
