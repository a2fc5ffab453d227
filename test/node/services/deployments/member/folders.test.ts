import { expect, test } from "vitest";
import { folderFor } from "../../../../../node/src/services/deployments/member/replica.ts";

test("replicas with the same id in two deployments get separate socket folders", () => {
  expect(folderFor("thief/4010-0")).not.toBe(folderFor("victim/4010-0"));
});
