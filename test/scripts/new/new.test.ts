/** The inputs that `new` refuses. `test/cluster/package.test.ts` runs the project that it generates. */
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { sharedFolder } from "../../support/folders.ts";
import { runCommand } from "../run.ts";

const folder = sharedFolder();

test.each([
  ["My Service", "expected a lower-case letter"],
  ["2nd", "expected a lower-case letter"],
  ["flags", "would replace the built-in service flags"],
])("the name %s is refused, and nothing is created", async (name, reason) => {
  const result = await runCommand(["new", join(folder, name)]);
  expect(result).toMatchObject({ code: 2, complaint: expect.stringContaining(reason) });
  expect(readdirSync(folder)).not.toContain(name);
});

test("an existing file or non-empty folder is left unchanged", async () => {
  const used = join(folder, "used");
  mkdirSync(used);
  writeFileSync(join(used, "notes"), "mine");
  expect(await runCommand(["new", used])).toMatchObject({
    code: 2,
    complaint: `error: ${used} contains notes; expected a new or empty folder\n`,
  });
  expect(await runCommand(["new", join(used, "notes")])).toMatchObject({
    code: 2,
    complaint: expect.stringContaining("expected a new folder"),
  });
  expect(readdirSync(used)).toEqual(["notes"]);
  expect(readFileSync(join(used, "notes"), "utf8")).toBe("mine");
});

test("a dangling symlink is reported as a dangling symlink", async () => {
  symlinkSync(join(folder, "gone"), join(folder, "link"));
  expect(await runCommand(["new", join(folder, "link")])).toMatchObject({
    code: 2,
    complaint: expect.stringContaining("is a broken symbolic link"),
  });
});
