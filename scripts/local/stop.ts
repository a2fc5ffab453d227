/** `stop`: stops a cluster in the background, or the processes left over from a killed `start`. */

import type { Command } from "commander";
import { findComposeProjects } from "../clusterAccess/find.ts";
import { createLayout } from "../clusterAccess/layout.ts";
import { dataDirOption } from "../lib/arguments.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";
import { setProgress } from "../lib/progress.ts";
import { stopRecorded } from "./stopRecorded.ts";
import { removeWorkloads } from "./workloads.ts";

export function command(): Command {
  return newCommand({
    name: "stop",
    description:
      "Stops the cluster that runs on a data directory, and the containers of its deployments. The data is kept.",
    examples: [["stop", "stops the cluster of `start --detach`"]],
    exitMeanings: ["the cluster is stopped", "the data directory is damaged"],
  }).addOption(dataDirOption("where the cluster keeps its data"));
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" }).opts<{ dataDir: string }>();
  const layout = createLayout(parsed.dataDir);
  const { dataDir } = layout;
  const projects = await findComposeProjects(parsed);
  setProgress("Waiting for the cluster's processes to exit");
  const ended = (await stopRecorded(layout)).map(({ name, pid }) => ({ name, pid }));
  setProgress("Removing the containers of deployments");
  const containers = await removeWorkloads(layout);
  const wasRunning = ended.length > 0;
  const stoppedNames = [...ended.map(({ name, pid }) => `${name} (pid ${pid})`), ...containers];
  const outcome =
    stoppedNames.length > 0
      ? `stopped: ${stoppedNames.join(", ")}`
      : `no cluster is running in ${dataDir}`;
  const composeNotes = projects.map(
    (project) =>
      `Compose project ${project} is still running. To stop it: docker compose -p ${project} down`,
  );
  return {
    exitCode: exitCodes.success,
    document: { dataDir, wasRunning, ended, containers },
    text: [outcome, ...composeNotes].join("\n"),
  };
}
