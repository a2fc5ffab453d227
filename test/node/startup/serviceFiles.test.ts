import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";

const loader = new URL("../../../node/src/startup/services.ts", import.meta.url);

test.each([
  ["throws", "const a: any = undefined;\nexport const b = a.x;\n"],
  ["has a syntax error", "const a = [1\nconst b = 2;\n"],
])("the error for a service's file that %s names the line", (_, source) => {
  const file = join(temporaryFolder(), "my service.ts");
  writeFileSync(file, source);
  // Vitest would compile the file itself, and report its own errors.
  const program = `import("${loader}").then((loaded) => loaded.loadServices([process.argv[1]]))`;
  const { stderr } = spawnSync(process.execPath, ["--eval", program, file], { encoding: "utf8" });
  expect(stderr).toMatch(/my service\.ts cannot be loaded: .* \(line 2\)/);
});
