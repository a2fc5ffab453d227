/** Records in a file whether its daemon and its endless effect are running. */
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { service, z } from "../../../node/src/framework/service.ts";

export const tracer = service("tracer", {});

async function trace(file: string, signal: AbortSignal): Promise<void> {
  const aborted = once(signal, "abort");
  await writeFile(file, "running");
  await aborted;
  await writeFile(file, "stopped");
}

const wait = tracer.effect("wait", z.string(), (file, { signal }) => trace(file, signal));

tracer
  .daemon("wait", ({ folder, signal }) => trace(join(folder, "../../daemon.trace"), signal))
  .command("POST /trace", { body: z.object({ file: z.string() }) }, (c) =>
    c.run(wait, c.body.file),
  );
