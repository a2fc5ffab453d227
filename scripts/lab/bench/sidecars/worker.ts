/** The process that runs many sidecars and their apps. It gets one task, and then reports its state again and again. */
import { once, setMaxListeners } from "node:events";
import type { AddressInfo } from "node:net";
import { privateRole } from "../../../../node/src/stateMachine/etcd/reservedNames.ts";
import { openSidecar } from "../../../connect/sidecar.ts";
import { createMemberVerifier } from "../../../connect/verified.ts";
import { createVerifier } from "../../../connect/verifier.ts";
import { printError } from "../../../lib/terminal.ts";
import type { VerifyOptions } from "../../../verify/options.ts";
import { type IdleApp, startIdleApp } from "./idleApp.ts";
import { createSharedVerifier } from "./sharedVerifier.ts";

export type SidecarTask = {
  readonly count: number;
  readonly agent: string;
  readonly verifyOptions: VerifyOptions;
  readonly sharesVerdicts: boolean;
};

export type WorkerState = {
  readonly connected: number;
  readonly lostConnections: number;
  readonly lostLeases: number;
  readonly verifications: number;
};

const reportEveryMs = 100;
/** With more, this process would be too busy to keep the sidecars' timeouts. */
const startingMax = { sharing: 4, complete: 2 } as const;

process.once("disconnect", () => process.exit());
setMaxListeners(0);
const [task] = await once(process, "message");
await run(task);

async function run({ count, agent, verifyOptions, sharesVerdicts }: SidecarTask): Promise<void> {
  const shared = sharesVerdicts ? await createSharedVerifier(verifyOptions) : null;
  const apps: Readonly<IdleApp>[] = [];
  let [startedCount, verifications] = [0, 0];

  /** @param next called once it has started, or waits to try again */
  async function start(next: () => void): Promise<void> {
    const verify = shared ?? createVerifier(verifyOptions);
    const { server } = await openSidecar({
      port: 0,
      agent,
      namespace: true,
      roles: [privateRole],
      verify: createMemberVerifier(verifyOptions, {
        verify(method) {
          verifications += 1;
          return verify(method);
        },
      }),
      formatOwnerOptions: () => "",
      report(message) {
        printError(message);
        next();
      },
    });
    apps.push(startIdleApp((server.address() as AddressInfo).port));
    next();
  }

  async function keepStarting(): Promise<void> {
    while (startedCount < count) {
      startedCount += 1;
      await new Promise<void>((next) => void start(next));
    }
  }

  function readState(): WorkerState {
    return {
      connected: apps.filter(({ isConnected }) => isConnected).length,
      lostConnections: apps.reduce((sum, app) => sum + app.lostConnections, 0),
      lostLeases: apps.reduce((sum, app) => sum + app.lostLeases, 0),
      verifications,
    };
  }

  setInterval(() => process.send?.(readState()), reportEveryMs);
  const length = sharesVerdicts ? startingMax.sharing : startingMax.complete;
  await Promise.all(Array.from({ length }, keepStarting));
}
