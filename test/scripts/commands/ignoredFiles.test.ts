/** The guides have their readers create secrets in a repository, and also commit all its files. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";
import { runShell } from "../../support/serviceProject.ts";

const secrets = [
  "deployment/backup-key.txt",
  "deployment/rehearsal/running.json",
  "deployment/root-password.new",
  "monitoring/data/wal",
  "spare-backup-key.txt",
  "today.backup",
];
const shared = [
  "compose/monitoring/rules.yaml",
  "compose/releases.json",
  "deployment/deployment.json",
];

test.each([".gitignore", "scripts/new/template/gitignore"])(
  "%s leaves out the guides' secrets, but not the files that they say to commit",
  (file) => {
    const folder = temporaryFolder();
    cpSync(file, join(folder, ".gitignore"));
    const paths = [...secrets, ...shared].join(" ");
    const ignored = runShell(folder, `git init --quiet && git check-ignore ${paths}`);
    expect(ignored.split("\n")).toEqual(secrets);
  },
);
