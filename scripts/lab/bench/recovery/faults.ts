/** The faults that take a leader down. Each is injected in the same way into every system under test. */
import { waitUntilStopped } from "../../../lib/stopped.ts";
import type { BenchSystem } from "../subject.ts";

export type Fault = {
  readonly name: string;
  /** Resolves once the fault is in place: from then on, that member can commit nothing. */
  inject(system: BenchSystem, position: number): Promise<void>;
  /** Resolves once the fault is undone; the member has yet to catch up. */
  heal(system: BenchSystem, position: number): Promise<void>;
};

export const kill: Fault = {
  name: "kill -9",
  inject: (system, position) => system.signal(position, "SIGKILL"),
  heal: (system, position) => system.restart(position),
};

const pause: Fault = {
  name: "pause",
  async inject(system, position) {
    await system.signal(position, "SIGSTOP");
    await waitUntilStopped(system.members[position]?.pid() ?? 0);
  },
  heal: (system, position) => system.signal(position, "SIGCONT"),
};

const partition: Fault = {
  name: "partition",
  async inject(system, position) {
    if (system.network === null)
      throw new Error(`there is no proxy between the members of ${system.name}`);
    system.network.isolate(position);
  },
  async heal(system) {
    system.network?.heal();
  },
};

export const faults: readonly Fault[] = [kill, pause, partition];
