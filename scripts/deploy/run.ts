/** The state of one run of `deploy`, which is kept apart from the user's options. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { createRetryingEndpoint } from "../lib/patientEndpoint.ts";
import { printLine } from "../lib/terminal.ts";
import { moveSecrets } from "./moveSecrets.ts";
import type { DeployOptions } from "./options.ts";
import type { RecoveryRun } from "./recovery/recoveryFolder.ts";
import type { Recorder } from "./report/recorder.ts";

export type Run<Options = DeployOptions> = {
  /** As the user gave them, with the secrets apart from the values. No phase changes them. */
  readonly options: Options;
  readonly rpc: Endpoint;
  /** Holds the provider's credentials, and the members' secrets. */
  readonly environment: NodeJS.ProcessEnv;
  /** Collects what the report of a failure needs. */
  readonly recorder?: Recorder | undefined;
  /** Present once the backup of `--recover` has been checked. */
  readonly recovery?: RecoveryRun;
  /** Whether the folder has this run's choices, and so no longer lists the members of `--remove`. */
  hasSaved: boolean;
};

const callTimeoutMs = 30_000;

/** The caller holds the lock of the folder. @throws UsageError */
export async function createRun(
  given: DeployOptions,
  variables = process.env,
  recorder?: Recorder,
): Promise<Run> {
  const options = await moveSecrets(given, variables);
  for (const [name, value] of Object.entries(options.secrets ?? {})) {
    const isStale = (variables[name] || value) !== value;
    const advice = isStale ? " Unset it in your shell, or later runs take that value." : "";
    printLine(`Your URLs' secrets go into ${name}, in the members' .env files.${advice}`);
  }
  const environment = { ...variables, ...options.secrets };
  const rpc = createRetryingEndpoint(options.rpc, callTimeoutMs);
  return { options, rpc, environment, recorder, hasSaved: false };
}
