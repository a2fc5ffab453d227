/** What a release did, in a file of JSON that is compressed, because it is large and nobody edits it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Observed, Setup } from "./scenario.ts";
import type { RouteSchemas } from "./schemas.ts";

export type Recording = {
  readonly setup: Setup;
  /** The services' rows before the scenario, by their keys below `dstack-cluster/`. */
  readonly rows: Readonly<Record<string, unknown>>;
  readonly schemas: Readonly<Record<string, RouteSchemas>>;
  readonly observed: Readonly<Record<string, Observed>>;
};

const toPath = (version: string) => join(import.meta.dirname, `${version}.json.gz`);

export function readRecording(version: string): Recording {
  return JSON.parse(gunzipSync(readFileSync(toPath(version))).toString());
}

export function writeRecording(version: string, recording: Recording): void {
  writeFileSync(toPath(version), gzipSync(JSON.stringify(recording), { level: 9 }));
}
