/**
 * The grace period after Intel raises a TCB level. Without it, all unpatched members would be refused at the same time.
 *
 * The period is computed only from dates that Intel signed, so all verifiers agree on it, and a restart does not renew
 * it. Collateral does not say when a level became required. But each level has the date on which its updates were
 * published (`tcbDate`), and Intel's standard collateral requires them one year later. For example, the level of
 * 13 August 2025 became required on 13 August 2026. So the grace period starts one year after the date of the oldest
 * level that the platform lacks.
 */
import type { VersionLevel } from "../collateral/collateral.ts";

export type TcbLevel = Omit<VersionLevel, "tcb">;

/** The oldest update that an out-of-date platform lacks. */
export type MissedUpdate = {
  /** The start of the grace period, in milliseconds since the Unix epoch. */
  readonly requiredFromMs: number;
  /** The date of the platform's own level. */
  readonly levelDateMs: number;
  /** The status that the platform would have with all updates. The policy must accept it. */
  readonly statusIfUpdated: string;
};

/**
 * @param level the platform's own level, one of `levels`
 * @returns null if the level is not out of date, or gets no grace period
 */
export function findMissedUpdate(
  level: TcbLevel,
  levels: readonly TcbLevel[],
): MissedUpdate | null {
  if (!isOutOfDate(level)) return null;
  const newerLevels = levels.filter((other) => dateMs(other) > dateMs(level));
  const updated = newerLevels.find(
    (other) => !isOutOfDate(other) && needsConfiguration(other) === needsConfiguration(level),
  );
  if (updated === undefined) return null;
  const publishedMs = Math.min(...newerLevels.map(dateMs));
  // Intel advances a level's date for as long as the level needs no update, and does so more than once a year. After a
  // longer gap, the next level has been required since an earlier date, which the collateral no longer shows.
  if (publishedMs > addYear(dateMs(level))) return null;
  const requiredFromMs = addYear(publishedMs);
  return { requiredFromMs, levelDateMs: dateMs(level), statusIfUpdated: updated.tcbStatus };
}

const dateMs = ({ tcbDate }: TcbLevel): number => Date.parse(tcbDate);
const isOutOfDate = ({ tcbStatus }: TcbLevel): boolean => tcbStatus.startsWith("OutOfDate");
const needsConfiguration = ({ tcbStatus }: TcbLevel): boolean =>
  tcbStatus.includes("Configuration");

export function addYear(ms: number): number {
  const date = new Date(ms);
  return date.setUTCFullYear(date.getUTCFullYear() + 1);
}
