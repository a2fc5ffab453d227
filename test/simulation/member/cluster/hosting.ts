import type { AnyService } from "../../../../node/src/framework/anyService.ts";
import type { WorkloadRole } from "../../../../node/src/runtime/ports.ts";

/** What the members host besides etcd's API. */
export type Hosting = {
  /** Any text turns permissions on. Callers are named without signing in. */
  readonly rootPassword: string | null;
  /** The roles that the contract grants. */
  readonly workloads: readonly WorkloadRole[];
  /** Whether the members tell each other what their services can read. */
  readonly comparesFormats: boolean;
  /** Called once for each new process. */
  chooseServices(): readonly AnyService[];
  onLog(fields: object, sentence: string): void;
  /** Called with the records that a backup seals. */
  onSeal(records: Uint8Array): void;
};

export const noHosting: Hosting = {
  rootPassword: null,
  workloads: [],
  comparesFormats: false,
  chooseServices: () => [],
  onLog: () => undefined,
  onSeal: () => undefined,
};
