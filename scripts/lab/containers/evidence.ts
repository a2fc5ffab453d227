/** Reads the nodes' elections and exits from their containers' logs. */

import type { DockerOutput } from "../../clusterAccess/docker/docker.ts";
import { type NodeReports, readNodeLog } from "../nodeLogs.ts";

/** The first line of each boot, as `node/src/runNode.ts` writes it. */
const startLine = /^\{.*"msg":"starting"\}$/;

/**
 * In a container every boot has process id 1, so boots are distinguished by their first log line.
 *
 * @throws Error if the log does not begin with a start line, because two boots could then be mistaken for one
 */
export function parseNodeReports(name: string, { stdout, stderr }: DockerOutput): NodeReports {
  const boots = splitBoots(name, stdout).map((text) => readNodeLog(name, text));
  // A crash is reported on standard error, which does not show which boot it belongs to.
  const crashes = readNodeLog(name, stderr).endings;
  return {
    elections: boots.flatMap(({ elections }, index) =>
      elections.map((election) => ({ ...election, boot: `boot ${index + 1}` })),
    ),
    endings: [...boots.flatMap(({ endings }) => endings), ...crashes],
  };
}

function splitBoots(name: string, stdout: string): readonly string[] {
  const boots: string[][] = [];
  for (const line of stdout.split("\n")) {
    if (startLine.test(line)) boots.push([]);
    const boot = boots.at(-1);
    if (boot !== undefined) boot.push(line);
    else if (line.trim() !== "") {
      throw new Error(`${name}'s log does not begin with a start line: ${line.slice(0, 120)}`);
    }
  }
  return boots.map((lines) => lines.join("\n"));
}
