/** Reports the size of the uploaded files on this member's disk, whether or not the replicated state lists them. */
import { join } from "node:path";
import { measureFolder } from "../lib/folderSize.ts";
import type { Metrics } from "./metrics.ts";

const measureEveryMs = 30_000;

/** A scrape gets the last result, so that it never waits for the disk. */
export function registerUploadsGauge({ gauge }: Pick<Metrics, "gauge">, dataDir: string): void {
  let bytes: number | null = null;

  async function measure(): Promise<void> {
    bytes = await measureFolder(join(dataDir, "services", "content")).catch(() => null);
    setTimeout(measure, measureEveryMs).unref();
  }

  void measure();
  gauge("uploads_disk_bytes", () => bytes);
}
