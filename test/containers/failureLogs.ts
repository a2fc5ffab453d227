/** Prints the end of the members' logs when a test fails, because the logs are removed with the cluster. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach } from "vitest";
import { openProject } from "../../scripts/lab/containers/project.ts";

const linesMax = 40;
const printers: (() => Promise<void> | void)[] = [];

afterEach(async ({ task }) => {
  if (task.result?.state === "fail") for (const print of printers) await print();
});

/** @param folder a cluster's data directory */
export function printNodeLogsOnFailure(folder: string): void {
  printers.push(() => {
    for (const file of globSync(join(folder, "logs/node*.log"))) {
      console.log([file, ...readFileSync(file, "utf8").split("\n").slice(-linesMax)].join("\n"));
    }
  });
}

/** @param name a Compose project */
export function printProjectLogsOnFailure(name: string): void {
  printers.push(() => printProjectLogs(name));
}

/** Never rejects, so that it cannot hide the failure that it should explain. */
export async function printProjectLogs(name: string): Promise<void> {
  const logs = openProject({ name }).compose(["logs", "--tail", `${linesMax}`]);
  console.log(await logs.catch(String));
}
