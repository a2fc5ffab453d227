import { expect, test } from "vitest";
import { runCliJson } from "../../support/commandLine.ts";

test("the demo's job is completed and paid by proof, while the cluster loses two leaders", async () => {
  expect(await runCliJson(["demo", "work"])).toMatchObject({
    id: "c1",
    reward: "1500000000000000000",
  });
});
