import { join } from "node:path";
import { expect, test } from "vitest";
import { checkEngine } from "../../../../scripts/optional/deployments/checkEngine.ts";
import { temporaryFolder } from "../../../support/folders.ts";

test("a Docker socket without an engine fails the check, and the error gives its path", async () => {
  const socket = join(temporaryFolder(), "docker.sock");
  expect(await checkEngine(socket)).toMatchObject([
    { check: "container engine", result: "ill", found: expect.stringContaining(socket) },
  ]);
});
