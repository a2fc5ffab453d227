/** The differences between guest agents of the 0.5 and 0.6 series. The simulator can emulate each of these versions. */

export type AgentVersion = {
  readonly text: string;
  /**
   * Whether the agent supports Sign, Verify, Attest and ed25519. Such an agent also omits the run-time digests from a
   * quote's event log.
   */
  readonly supportsSigning: boolean;
  /** Whether the agent has the Version method, and the cloud fields of Info. */
  readonly reportsVersion: boolean;
  /** Whether the agent measures the `storage-fs` event. */
  readonly measuresStorage: boolean;
  /** Whether it measures the `app-epoch` event. Such a guest does not open a disk of an earlier root or app epoch. */
  readonly measuresAppEpoch: boolean;
  /**
   * The 0.6 series has GpuInfo in place of EmitEvent, and names its platform. It measures other events, and writes
   * version 2 of the event log on request.
   */
  readonly series: "0.5" | "0.6";
};

/** @returns `null` unless `text` is one of 0.5.4 to 0.5.11, or 0.6.0 to 0.6.9 */
export function parseAgentVersion(text: string): AgentVersion | null {
  if (/^0\.6\.\d$/.test(text)) {
    return {
      text,
      supportsSigning: true,
      reportsVersion: true,
      measuresStorage: true,
      measuresAppEpoch: text >= "0.6.7",
      series: "0.6",
    };
  }
  const match = /^0\.5\.([4-9]|1[01])$/.exec(text);
  if (match === null) return null;
  const patch = Number(match[1]);
  return {
    text,
    supportsSigning: patch >= 6,
    reportsVersion: patch >= 7,
    measuresStorage: patch >= 5,
    measuresAppEpoch: false,
    series: "0.5",
  };
}
