/** Opens an app's sidecar in this process. */
import type { AddressInfo } from "node:net";
import { host } from "../../clusterAccess/ports.ts";
import { createStandingReader } from "../../connect/obstacles.ts";
import { openSidecar } from "../../connect/sidecar.ts";
import { createMemberVerifier } from "../../connect/verified.ts";
import { withProgress } from "../../lib/progress.ts";
import { printError } from "../../lib/terminal.ts";
import type { VerifyOptions } from "../../verify/options.ts";
import { localVerifyOptions } from "../../verify/verifyOptions.ts";
import type { AppAgent } from "./agent.ts";
import type { AppOptions } from "./cli.ts";

export type RunningApp = {
  readonly agent: AppAgent;
  /** The sidecar's URL. */
  readonly url: string;
  /** Rejects if a sidecar in another process ends. */
  readonly failure?: Promise<never>;
};

type Access = {
  readonly cluster: Partial<VerifyOptions>;
  /** The options with which the owner's commands reach the contract. */
  readonly ownerOptions: string;
  readonly isGranted: boolean;
};

/** A grant that was just made reaches local nodes within two seconds. Another one may wait for a timelock. */
const retryMs = { granted: 200, other: 500 };

/** @returns the sidecar's URL */
export async function signIn(
  { roles, namespace, port }: AppOptions,
  agent: AppAgent,
  { cluster, ownerOptions, isGranted }: Access,
): Promise<string> {
  const verifyOptions = { ...localVerifyOptions(), ...cluster, quorum: true };
  const opening = openSidecar({
    port,
    agent: agent.socket,
    verify: createMemberVerifier(verifyOptions),
    readStanding: createStandingReader(verifyOptions, agent.socket),
    formatOwnerOptions: () => ownerOptions,
    report: printError,
    ...(isGranted && { roles }),
    namespace,
    times: { retryMs: isGranted ? retryMs.granted : retryMs.other },
  });
  const { server } = await withProgress("Verifying the members and signing in", opening);
  return `http://${host}:${(server.address() as AddressInfo).port}`;
}
