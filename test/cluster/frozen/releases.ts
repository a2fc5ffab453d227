/** The frozen releases, and their files. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../support/folders.ts";
import { releasesFolder, unpack } from "./archive.ts";
import type { Stored } from "./stored.ts";

/** The versions of all frozen releases, the oldest first. */
export const releases = readdirSync(releasesFolder).toSorted(compareVersions);

export function isBefore(release: string, other: string): boolean {
  return compareVersions(release, other) < 0;
}

function compareVersions(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}

export function readStored(release: string): Stored {
  return JSON.parse(readFileSync(join(releasesFolder, release, "stored.json"), "utf8"));
}

/** @returns a folder for this test, with the files of that archive */
export function unpackRelease(release: string, archive = "cluster"): string {
  const folder = temporaryFolder();
  unpack(join(releasesFolder, release, `${archive}.tar.zst`), folder);
  return folder;
}

/** The value of `SERVICES` for the services whose rows the release has stored. */
export function listServices({ privateKeys }: Stored): string {
  const names = privateKeys === null ? ["notes"] : ["notes", "diary"];
  return names.map((name) => join(import.meta.dirname, `services/${name}.ts`)).join();
}
