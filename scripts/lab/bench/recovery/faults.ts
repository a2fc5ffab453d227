/** The faults that take a leader down. Each is injected in the same way into every system under test. */
import { waitUntilStopped } from "../../../lib/stopped.ts";
import type { BenchSystem } from "../subject.ts";

export type Fault = {
  readonly name: string;
  /** Resolves once the fault is in place: from then on, that member can commit nothing. */
  inject(subject: BenchSystem, position: number): Promise<void>;
  /** Resolves once the fault is undone; the member has yet to catch up. */
  heal(subject: BenchSystem, position: number): Promise<void>;
};

export const kill: Fault = {
  name: "kill -9",
  inject: (subject, position) => subject.signal(position, "SIGKILL"),
  heal: (subject, position) => subject.restart(position),
};

const pause: Fault = {
  name: "pause",
  async inject(subject, position) {
    await subject.signal(position, "SIGSTOP");
    await waitUntilStopped(subject.members[position]?.pid() ?? 0);
  },
  heal: (subject, position) => subject.signal(position, "SIGCONT"),
};

const partition: Fault = {
  name: "partition",
  async inject(subject, position) {
    if (subject.network === null)
      throw new Error(`there is no proxy between the members of ${subject.name}`);
    subject.network.isolate(position);
  },
  async heal(subject) {
    subject.network?.heal();
  },
};

export const faults: readonly Fault[] = [kill, pause, partition];
