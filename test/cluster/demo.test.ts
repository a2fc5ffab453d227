import { expect, test } from "vitest";
import { runCliJson } from "../support/commandLine.ts";

test("a job is done and paid by proof, while its cluster loses two leaders", async () => {
  expect(await runCliJson(["demo", "work"])).toMatchObject({
    id: "c1",
    reward: "1500000000000000000",
  });
});
