/** The folder in which a rehearsal's members and `deploy` load a service. It stands in for the image. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { listUncommitted, readCommit } from "../../../scripts/release/commit.ts";
import { noCommit } from "../../../scripts/release/records.ts";
import { createServiceFolder } from "../../../scripts/release/serviceFolder.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { commitAll, createServiceProject, runShell } from "../../support/serviceProject.ts";

const npm = "npm --offline --no-audit --no-fund --no-update-notifier";

function writeFiles(folder: string, files: Readonly<Record<string, string | object>>): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(
      join(folder, path),
      typeof content === "string" ? content : JSON.stringify(content),
    );
  }
}

function createProject(subfolder = ""): string {
  const project = createServiceProject(subfolder);
  runShell(project, "git mv gitignore .gitignore");
  return project;
}

async function createImage(project: string, gitCommit = noCommit) {
  const folder = temporaryFolder();
  const lines = await createServiceFolder(project, { version: "1.0.0+core", gitCommit }, folder);
  return { folder, causes: lines.join("\n") };
}

/** @returns the error output */
function evaluate(cwd: string, code: string): string {
  return spawnSync(process.execPath, ["--eval", code], { cwd, encoding: "utf8" }).stderr;
}

/** Installs small packages from files, by their names. */
function install(project: string, manifests: Readonly<Record<string, object>>, lists: object) {
  for (const [name, manifest] of Object.entries(manifests)) {
    const folder = temporaryFolder();
    const files = { "package.json": { name, version: "1.0.0", ...manifest }, "index.js": "" };
    writeFiles(join(folder, "package"), files);
    runShell(folder, `tar -czf '${project}/${name}.tgz' package`);
  }
  writeFiles(project, { "package.json": { name: "shop", version: "0.1.0", ...lists } });
  runShell(project, `rm package-lock.json; ${npm} install --ignore-scripts`);
}

const fromFiles = (...names: readonly string[]) =>
  Object.fromEntries(names.map((name) => [name, `file:${name}.tgz`]));

describe.each([
  ["a commit", (project: string) => runShell(project, "git rev-parse HEAD")],
  ["the working tree", () => noCommit],
])("the image of %s", (_, findCommit) => {
  test("lacks the files that Git or Docker leaves out, and names each cause", async () => {
    const project = createProject("apps/shop");
    const lacking = {
      "keys/partner.pem": "listed in .dockerignore",
      "trial/days.json": "listed in .dockerignore",
      "data/seed.jsonl": "ignored by Git",
      "vendor/rates.json": "a Git submodule",
      "fixtures/big.json": "marked export-ignore",
      "model.bin": "in Git LFS",
    };
    const paths = [...Object.keys(lacking), "data/prices.json"];
    writeFiles(project, {
      ...Object.fromEntries(paths.map((path) => [path, "{}"])),
      ".gitattributes": "fixtures export-ignore\nmodel.bin filter=lfs\n",
    });
    runShell(join(project, "vendor"), "git init --quiet");
    commitAll(join(project, "vendor"));
    runShell(project, "git add --force keys");
    commitAll(project);

    const { folder, causes } = await createImage(project, findCommit(project));
    expect(paths.filter((path) => existsSync(join(folder, path)))).toEqual(["data/prices.json"]);
    for (const [path, cause] of Object.entries(lacking))
      expect(causes).toMatch(RegExp(`${path.replace("/rates.json", "")}.*: ${cause}`));
    expect(causes.match(/vendor/g)).toHaveLength(1);
  });

  test("lacks a package of devDependencies, also for the packages that it has", async () => {
    const project = createProject();
    const dependencies = fromFiles("dstack-cluster", "used");
    const lists = { dependencies, devDependencies: fromFiles("tool") };
    install(project, { "dstack-cluster": {}, used: {}, tool: {} }, lists);
    writeFiles(project, { "node_modules/used/lazy.js": 'require("tool");' });
    commitAll(project);

    const { folder, causes } = await createImage(project, findCommit(project));
    expect(evaluate(folder, 'import("used")')).toBe("");
    for (const code of ['import("tool")', 'require("used/lazy.js")']) {
      expect(evaluate(project, code)).toBe("");
      expect(evaluate(folder, code)).toMatch(/Cannot find \w+ 'tool'/);
    }
    expect(causes).toBe("The image leaves out tool: only in devDependencies.");
  });
});

test("the image lacks what an install script has made", async () => {
  const project = createProject();
  const native = { scripts: { postinstall: "touch built.js" } };
  const dependencies = fromFiles("dstack-cluster", "native");
  install(project, { "dstack-cluster": {}, native }, { dependencies });
  runShell(join(project, "node_modules/native"), native.scripts.postinstall);

  const { folder, causes } = await createImage(project);
  expect(readdirSync(join(folder, "node_modules/native"))).toEqual(["index.js", "package.json"]);
  expect(causes).toBe("The image leaves out what native builds: no install script runs.");
});

test("an earlier commit gets a package that the project has removed since", async () => {
  const project = createProject();
  const dependencies = fromFiles("dstack-cluster", "former");
  install(project, { "dstack-cluster": {}, former: {} }, { dependencies });
  const commit = commitAll(project);
  runShell(project, `${npm} uninstall former`);
  expect(evaluate((await createImage(project, commit)).folder, 'import("former")')).toBe("");
});

test("a new project without a repository has its files, and nothing to report", async () => {
  const project = createProject();
  runShell(project, "rm -rf .git");
  writeFiles(project, { ".cluster/log": "", "deployment/rehearsal/log": "", "a b/é.json": "" });
  const { folder, causes } = await createImage(project);
  expect(causes).toBe("");
  expect(readdirSync(folder)).toEqual(expect.arrayContaining(["service.ts", "a b"]));
  expect(readdirSync(project)).not.toContain(".git");
});

test("files behind a link are never removed", async () => {
  const [project, outside] = [createProject(), temporaryFolder()];
  writeFiles(outside, { "own.pem": "" });
  runShell(project, `ln -s '${outside}' keys`);
  await createImage(project);
  expect(readdirSync(outside)).toEqual(["own.pem"]);
});

test("the patterns of .dockerignore mean what they mean to Docker", async () => {
  const project = createProject();
  const [kept, ignored] = [
    ["lib/notes/a", "notes/keep.txt", "lib/a.log", "# a"],
    ["notes/a.txt", ".a.log", ".hidden/deep/.a.tmp", "cache/a"],
  ];
  writeFiles(project, {
    ...Object.fromEntries([...kept, ...ignored].map((path) => [path, ""])),
    ".dockerignore": "\uFEFFnotes \r\n# a\r\n\r\n!notes/keep.txt\r\n*.log\r\n**/*.tmp\r\n./cache/",
  });
  const { folder } = await createImage(project);
  expect([...kept, ...ignored].filter((path) => existsSync(join(folder, path)))).toEqual(kept);
});

test("the user's Git settings change neither the files nor what is reported", async () => {
  const project = createProject();
  writeFiles(project, { "prices.json": "{}\n", "other.json": "[]\n" });
  const id = commitAll(project);
  const settings = [
    "status.showUntrackedFiles no",
    "i18n.logOutputEncoding UTF-16",
    "core.autocrlf true",
    "filter.loud.smudge 'echo filtered'",
  ];
  runShell(project, settings.map((setting) => `git config ${setting}`).join("\n"));
  runShell(project, "git replace HEAD:./prices.json HEAD:./other.json");
  writeFiles(project, {
    ".git/info/attributes": "service.ts export-ignore\nprices.json filter=loud\n",
    "new é.ts": "",
  });
  const { folder } = await createImage(project, id);
  expect(readFileSync(join(folder, "prices.json"), "utf8")).toBe("{}\n");
  expect(readdirSync(folder)).toContain("service.ts");
  expect(await readCommit(project, "HEAD")).toHaveProperty("id", id);
  expect(await listUncommitted(project)).toContain("new é.ts");
});
