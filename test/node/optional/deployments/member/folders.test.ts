import { expect, test } from "vitest";
import { socketFolderName } from "../../../../../node/src/optional/deployments/member/replica.ts";

test("replicas with the same id in two deployments get separate socket folders", () => {
  expect(socketFolderName("thief/4010-0")).not.toBe(socketFolderName("victim/4010-0"));
});
