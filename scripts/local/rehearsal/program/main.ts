/**
 * `deploy --rehearse`. It is a local command, because it runs simulated machines. `deployOrRehearse.ts` hands
 * it the options and the real `deploy`.
 */
import { randomBytes } from "node:crypto";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findBasePort, getInitialNodeNumbers, getPccsPort } from "../../../clusterAccess/ports.ts";
import { checkValues, defaultMemberCount } from "../../../deploy/chooseDeployment.ts";
import type { RehearsalOptions } from "../../../deploy/options.ts";
import {
  type Deploy,
  onRehearsalChain,
  placeholderValues,
  rehearseTransactions,
} from "../../../deploy/rehearse.ts";
import type { Result } from "../../../lib/command.ts";
import { rejectOnAbort } from "../../../lib/interruption.ts";
import { printLine } from "../../../lib/terminal.ts";
import { findPrograms } from "../../programs.ts";
import { osImageHash } from "../kms.ts";
import { adaptOptions, findOptionWithoutMachines, listUnusableValues } from "../options.ts";
import { createProcesses } from "../processes.ts";
import { followGuide } from "./guide.ts";
import { abortOnStopRequest } from "./stopRequest.ts";

export async function rehearse(options: RehearsalOptions, deploy: Deploy): Promise<Result> {
  const obstacle = findOptionWithoutMachines(options);
  if (obstacle !== null) {
    printLine(`With ${obstacle}, the rehearsal starts no machines.`);
    return await rehearseTransactions(options, deploy);
  }
  // The values that the machines cannot use are checked too.
  checkValues({ ...placeholderValues, ...options.values });
  const unusable = listUnusableValues(options);
  if (unusable.length > 0) {
    printLine(`The simulated machines do not use your ${unusable.join(", ")}.`);
  }
  const signal = abortOnStopRequest();
  const run = (prepared: RehearsalOptions) => runMachines(prepared, deploy, signal);
  return await onRehearsalChain(options, run, [...options.osImage, osImageHash]);
}

/** Leaves no process and no disk behind, however the rehearsal ends. */
async function runMachines(
  prepared: RehearsalOptions,
  deploy: Deploy,
  signal: AbortSignal,
): Promise<Result> {
  const count = prepared.members ?? defaultMemberCount;
  const names = getInitialNodeNumbers(count).map((number) => `node${number}`);
  const basePort = await findBasePort(count);
  const rootPassword = randomBytes(16).toString("hex");
  const pccsPort = getPccsPort(basePort);
  const options = await adaptOptions(prepared, { names, pccsPort, rootPassword });
  const logDir = join(options.dir, "logs");
  await mkdir(logDir, { recursive: true });
  const processes = createProcesses(await findPrograms(), logDir);
  signal.throwIfAborted();
  // The sockets' paths must be short, so this folder is not in the deployment's.
  const scratch = await mkdtemp(join(tmpdir(), "rehearsal-"));
  try {
    const rehearsal = { options, deploy, processes, names, scratch, basePort, rootPassword };
    return await Promise.race([followGuide(rehearsal), rejectOnAbort(signal)]);
  } finally {
    await processes.close();
    await rm(scratch, { recursive: true, force: true });
  }
}
