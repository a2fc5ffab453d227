/**
 * The part of test/cluster/markers that needs no cluster: the files that the guides publish. It runs apart, because the
 * bed of `deploy` replaces modules. No marker may appear in these files at all.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { expect, test } from "vitest";
import { exportCommit } from "../../scripts/release/commit.ts";
import { findMarkers, markers } from "../cluster/markers/markers.ts";
import { temporaryFolder } from "../support/folders.ts";
import { listAllFiles } from "../support/searchFiles.ts";
import { commitAll, createServiceProject, runShell } from "../support/serviceProject.ts";
import { useDeployBed } from "./deploy/bed/deployBed.ts";

const bed = await useDeployBed();

function search(folder: string): readonly string[] {
  return listAllFiles(folder).flatMap((path) =>
    findMarkers(readFileSync(path, "latin1")).map((name) => `${name} in ${relative(folder, path)}`),
  );
}

function writeFiles(folder: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
}

/** Commits all that Git does not ignore. @returns a folder with the commit's files */
async function publish(repository: string): Promise<string> {
  const folder = join(temporaryFolder(), "commit");
  await exportCommit(repository, commitAll(repository), folder);
  return folder;
}

test("a service's image has no token of npm, and no secret from beside the sources", async () => {
  const project = createServiceProject();
  const npmrc = `//registry.example/:_authToken=${markers.npmToken}\n`;
  writeFiles(project, {
    ".npmrc": npmrc,
    "web/.npmrc": npmrc,
    ".tools/lint/.npmrc": npmrc,
    ".env": `MAIL_KEY=${markers.serviceApiKey}\n`,
    "web/.env": `MAIL_KEY=${markers.serviceApiKey}\n`,
    ".gitignore": readFileSync(join(project, "gitignore"), "utf8"),
  });
  const context = await publish(project);
  expect(search(context)).toContain("npmToken in web/.npmrc");
  // The Dockerfile runs `npm ci` and then this program. An empty package stands in for the former.
  writeFiles(context, {
    "node_modules/dstack-cluster/package.json": "{}",
    "node_modules/dstack-cluster/dist/node/src/startup/services.js": "",
  });
  const program = resolve("scripts/release/serviceImage.ts");
  const { stderr } = spawnSync(process.execPath, [program, "node"], {
    cwd: context,
    encoding: "utf8",
  });
  expect(stderr, "it reaches its last step").toContain("the service does not load in its image");
  expect(search(context)).toEqual([]);
});

test("the folder that the guide commits, and all that deploy and doctor print, have no key from a setting", async () => {
  await bed.reset({ members: 0 });
  const args = bed.listCreationArguments().filter((arg) => !arg.startsWith("RPC_URLS="));
  const key = markers.rpcKey.padEnd(32, "0");
  await bed.deployFully([...args, `RPC_URLS=${bed.chain.url}/?key=${key}`]);
  const runs = await bed.deployFully();
  const doctor = await bed.run(["doctor", "--dir", bed.dir, "--record", bed.record, "--report"]);
  expect(findMarkers(readFileSync(join(bed.dir, "report.json"), "utf8"))).toEqual([]);
  runShell(bed.dir, "git init --quiet");
  const published = await publish(bed.dir);
  // Members serve this file to everyone.
  expect(listAllFiles(published)).toContain(join(published, "app-compose.json"));
  expect(search(published)).toEqual([]);
  expect(search(bed.dir)).toContain("rpcKey in node1.env");
  expect(findMarkers([...runs, doctor].map(({ text }) => text).join("\n"))).toEqual([]);
});
