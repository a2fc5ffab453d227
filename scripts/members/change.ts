/** The code that `join` and `leave` share: options, progress output and the result. */

import { type Command, Option } from "commander";
import { nodeName, nodeUrl } from "../clusterAccess/addresses.ts";
import { findLocalCluster } from "../clusterAccess/find.ts";
import { requireRunningRecord } from "../clusterAccess/runningCluster.ts";
import { dataDirOption, wholeNumber } from "../lib/arguments.ts";
import { type CommandHelp, exitCodes, newCommand, type Result } from "../lib/command.ts";
import { elapsed } from "../lib/elapsed.ts";
import { ChangeError } from "../lib/failure.ts";
import { withProgress } from "../lib/progress.ts";
import { printLine } from "../lib/terminal.ts";
import { requestChange } from "../local/control/client.ts";
import { type ChangeRequest, timeoutSecondsMax } from "../local/control/messages.ts";

type ParsedOptions = {
  readonly dataDir: string;
  /** Seconds. */
  readonly timeout?: number;
};

export function changeCommand(help: Omit<CommandHelp, "exitMeanings">): Command {
  return newCommand({ ...help, exitMeanings: ["done", "refused or timed out"] })
    .addOption(dataDirOption("the cluster's data directory"))
    .addOption(
      new Option(
        "--timeout <seconds>",
        "how long to wait; the change continues after a timeout (default: 60, more with slow blocks)",
      ).argParser((text) => wholeNumber(text, 1, timeoutSecondsMax)),
    );
}

/** @param command has parsed its arguments */
export async function runChange(
  command: Command,
  buildRequest: (timeoutMs: number | null) => ChangeRequest,
): Promise<Result> {
  const { dataDir, timeout } = command.opts<ParsedOptions>();
  const request = buildRequest(timeout === undefined ? null : timeout * 1_000);
  const cluster = await findLocalCluster({ dataDir });
  if (cluster.kind === "compose") {
    throw new ChangeError(
      `\`${request.kind}\` does not work on a Compose cluster, whose nodes are fixed by its file. ` +
        "To add and remove nodes, run `docker compose down`, and then `npm start`",
    );
  }
  const { layout } = cluster;
  const record = requireRunningRecord(layout);
  const number = await withProgress(
    `Waiting for the node to ${request.kind}`,
    requestChange(layout, request, (line) => printLine(`${elapsed()} ${line}`)),
  );
  if (number === null)
    throw new Error("the change is done, but the supervisor did not report the node's number");
  const document = { name: nodeName(number), url: nodeUrl(record, number) };
  return { exitCode: exitCodes.success, document };
}
