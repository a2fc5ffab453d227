/** Reads the snapshot in a data directory. Its node may be running. */
import { readSnapshot } from "../../node/src/storage/snapshots.ts";
import { type Manifest, parseManifest } from "../../node/src/storage/storeFiles/manifest.ts";

/** @returns null unless the directory has a snapshot that is a manifest */
export function readManifest(directory: string): Manifest | null {
  const stored = readSnapshot(directory);
  return stored === null || stored === "damaged" ? null : parseManifest(stored.snapshot.state);
}
