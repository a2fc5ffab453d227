/** Reads from containers' logs what nodes reported of themselves. */

import type { DockerOutput } from "../../target/docker/docker.ts";
import { type NodeReports, readNodeLog } from "../nodeLogs.ts";

/** The first line of each boot, as `node/src/main.ts` writes it. */
const startLine = /^\{.*"msg":"starting"\}$/;

/**
 * In a container every boot has the process id 1, so boots are told apart by their first line.
 *
 * @throws Error if the log does not begin with a start: two boots could pass for one
 */
export function parseNodeReports(name: string, { stdout, stderr }: DockerOutput): NodeReports {
  const boots = splitBoots(name, stdout).map((text) => readNodeLog(name, text));
  // A crash is reported on the other output, without its boot.
  const crashes = readNodeLog(name, stderr).endings;
  return {
    elections: boots.flatMap(({ elections }, at) =>
      elections.map((election) => ({ ...election, boot: `boot ${at + 1}` })),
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
      throw new Error(`${name}'s log does not begin with its start: ${line.slice(0, 120)}`);
    }
  }
  return boots.map((lines) => lines.join("\n"));
}
