/** The modules and packages of the image that has the optional services, without building it. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, test } from "vitest";
import { packageLists } from "../../../scripts/release/imagePackages.ts";
import { sharedFolder } from "../../support/folders.ts";
import {
  expectStatedSize,
  listImportedPackages,
  listMemberPackageFiles,
} from "../release/imageSizes.ts";

const image = join(sharedFolder(), "node");
const entries = [
  "node/src/main.ts",
  "node/src/services/events/library.ts",
  "node/src/services/contracts/library.ts",
];

beforeAll(async () => {
  await promisify(execFile)(process.execPath, ["scripts/release/strip.ts", image, ...entries]);
});

test("the full image lists exactly the packages that its modules import", () => {
  expect(listImportedPackages(image)).toEqual(packageLists.node.toSorted());
});

test("docs/security/README.md states the size of the full image", () => {
  expectStatedSize("full image", image, listMemberPackageFiles(packageLists.node));
});
