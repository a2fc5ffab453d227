/** The ways to lose a leader. Each is the same act on every subject. */
import { stopped } from "../../../lib/stopped.ts";
import type { Subject } from "../subject.ts";

export type Fault = {
  readonly name: string;
  /** Resolves once the fault is in place: from then on, that member can commit nothing. */
  strike(subject: Subject, position: number): Promise<void>;
  /** Resolves once the fault is undone; the member has yet to catch up. */
  heal(subject: Subject, position: number): Promise<void>;
};

export const kill: Fault = {
  name: "kill -9",
  strike: (subject, position) => subject.signal(position, "SIGKILL"),
  heal: (subject, position) => subject.restart(position),
};

const pause: Fault = {
  name: "pause",
  async strike(subject, position) {
    await subject.signal(position, "SIGSTOP");
    await stopped(subject.members[position]?.pid() ?? 0);
  },
  heal: (subject, position) => subject.signal(position, "SIGCONT"),
};

const partition: Fault = {
  name: "partition",
  async strike(subject, position) {
    if (subject.network === null) throw new Error(`nothing is in the path of ${subject.name}`);
    subject.network.cutOff(position);
  },
  async heal(subject) {
    subject.network?.mend();
  },
};

export const faults: readonly Fault[] = [kill, pause, partition];
