/** An app whose quote does not show the OS that its event log names. The node and `doctor` explain it in the same words. */

export type OsMismatch = {
  readonly appId: string;
  readonly instanceId: string;
  readonly deviceId: string;
  /** The image that the app's event log names. */
  readonly osImageHash: string | null;
  /** `unknown`: there is no member on that image to compare with. */
  readonly result: "different" | "unknown";
  /** The names of the registers that differ. */
  readonly registers: readonly string[];
  readonly isRefused: boolean;
};

export function describeOsMismatch({ osImageHash, result, registers }: OsMismatch): string {
  const image = osImageHash === null ? "an unnamed OS image" : `the OS image ${osImageHash}`;
  if (result === "unknown") return `no member is known to have run ${image}`;
  return `no member on ${image} has had the app's ${registers.join(" or ")}`;
}

export function adviseOnOsMismatch({ result, registers }: OsMismatch): string {
  if (result === "unknown")
    return "move the app to the members' image, which `dstack-cluster verify` shows, or the members to the app's";
  if (registers.includes("RTMR2"))
    return "no harmless cause is known, so find out what OS the host has booted, and treat the app's dstack keys as leaked until then";
  const memory = registers.includes("RTMR1") ? ", and with as much memory as that member" : "";
  return `run the app on a member's machine, with that member's present image${memory}; if it still differs, the host has booted another OS`;
}
