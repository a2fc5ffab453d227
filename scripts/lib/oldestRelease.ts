/** The oldest release whose members work with today's nodes and commands. */
export const oldestRelease = "0.7.0";

/** @param version as a member reports it in `/status` */
export function isTooOld(version: string): boolean {
  return version.localeCompare(oldestRelease, "en", { numeric: true }) < 0;
}
