/** Runs the sidecar and `etcd grpc-proxy` for one row, so that they cost the members nothing in the other rows. */
import { acceptsConnections, host } from "../../../clusterAccess/ports.ts";
import { createSupervisor } from "../../../lib/supervisor.ts";
import { printError } from "../../../lib/terminal.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { Member } from "../subject.ts";
import type { SecuredSystem } from "./systems.ts";

export type RunningProxy = Member & { readonly url: string };

export type Proxies = {
  /** Resolves once the proxy listens. @throws Error */
  start(system: SecuredSystem): Promise<RunningProxy>;
  stop(): Promise<void>;
};

/** Counted from the first member's port. Neither system uses this port of its block. */
const portOffset = 50;
/** The sidecar listens only once the members have read its role from the contract. */
const startTimeoutMs = 180_000;
const stopGraceMs = 2_000;

export function createProxies(signal: AbortSignal): Proxies {
  const supervisor = createSupervisor({ onProcessesChanged: () => undefined, report: printError });
  return {
    async start(system) {
      const name = `the proxy of ${system.name}`;
      const port = Number(new URL(system.urls[0] ?? "").port) + portOffset;
      printError(`waiting for ${name}`);
      await supervisor.start({
        name,
        command: system.proxy.createCommand(port),
        restartCode: null,
      });
      const isListening = await pollUntil(() => {
        signal.throwIfAborted();
        supervisor.requireRunning(name);
        return acceptsConnections({ host, port });
      }, startTimeoutMs);
      if (!isListening)
        throw new Error(`${name} does not listen after ${startTimeoutMs / 1_000} s`);
      const pid = () => supervisor.processes().find((each) => each.name === name)?.pid ?? null;
      return { name, url: `http://${host}:${port}`, pid };
    },
    stop: () =>
      supervisor.stop(
        supervisor.processes().map(({ name }) => name),
        stopGraceMs,
      ),
  };
}
