/** Reads a machine's state. Nothing here fails: a value that the system does not report is null. */
import { execFile } from "node:child_process";
import { readdir, readFile } from "node:fs/promises";
import { type CpuInfo, cpus } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Readings } from "./policy.ts";

type Power = Pick<Readings, "isOnMains" | "battery">;

/** @returns a function that reads the state; processor use counts from one reading to the next */
export function createReadings(): (jobsCpu: number) => Promise<Readings> {
  let before = cpus();
  let jobsCpuBefore = 0;
  return async (jobsCpu) => {
    const now = cpus();
    // Use the larger value, because a job that started or ended between the readings also used processors.
    const busy = busyBetween(before, now, Math.max(jobsCpuBefore, jobsCpu));
    [before, jobsCpuBefore] = [now, jobsCpu];
    const isMac = process.platform === "darwin";
    const power = await (isMac ? readPowerByPmset() : readPower("/sys/class/power_supply"));
    return { busy, ...power, celsius: await readCelsius("/sys/class/thermal") };
  };
}

type Times = Pick<CpuInfo, "times">;

/**
 * @param jobsCpu the number of processors that jobs may have used
 * @returns the share of all processors that other programs used
 */
export function busyBetween(
  before: readonly Times[],
  now: readonly Times[],
  jobsCpu: number,
): number | null {
  const [from, to] = [sumTimes(before), sumTimes(now)];
  const all = to.all - from.all;
  if (all <= 0) return null;
  const busy = 1 - (to.idle - from.idle) / all;
  return Math.max(0, busy - jobsCpu / now.length);
}

function sumTimes(cores: readonly Times[]): { readonly all: number; readonly idle: number } {
  const times = cores.map((cpu) => cpu.times);
  const sum = (numbers: readonly number[]) => numbers.reduce((total, number) => total + number, 0);
  return {
    all: sum(times.flatMap((core) => Object.values(core))),
    idle: sum(times.map(({ idle }) => idle)),
  };
}

/** @see Linux, Documentation/ABI/testing/sysfs-class-power */
export async function readPower(folder: string): Promise<Power> {
  const supplies = await Promise.all(
    (await listFolder(folder)).map(async (name) => {
      const read = (file: string) => readTrimmed(join(folder, name, file));
      const [type, scope, online] = [await read("type"), await read("scope"), await read("online")];
      return { type, scope, online, status: await read("status"), charge: await read("capacity") };
    }),
  );
  // Leaves out the batteries of mice and headphones, whose scope is "Device".
  const systemSupplies = supplies.filter(({ scope }) => scope !== "Device");
  const batteries = systemSupplies.filter(({ type }) => type === "Battery");
  const charges = batteries.flatMap(({ charge }) => (charge === null ? [] : [Number(charge)]));
  const isPluggedIn = systemSupplies.some(
    ({ type, online }) => type !== "Battery" && online === "1",
  );
  const isDischarging = batteries.some(({ status }) => status === "Discharging");
  return {
    isOnMains: isPluggedIn ? true : isDischarging ? false : null,
    battery: charges.length === 0 ? null : Math.min(...charges),
  };
}

/** The temperature of the hottest part. */
export async function readCelsius(folder: string): Promise<number | null> {
  const zones = (await listFolder(folder)).filter((name) => name.startsWith("thermal_zone"));
  const texts = await Promise.all(zones.map((zone) => readTrimmed(join(folder, zone, "temp"))));
  const millidegrees = texts.flatMap((text) => (text === null ? [] : [Number(text)]));
  return millidegrees.length === 0 ? null : Math.max(...millidegrees) / 1_000;
}

async function readPowerByPmset(): Promise<Power> {
  const pending = promisify(execFile)("pmset", ["-g", "batt"]);
  return parsePmset(await pending.then(({ stdout }) => stdout).catch(() => ""));
}

/** Reads macOS's text: "Now drawing from 'AC Power'", and a line for each battery. */
export function parsePmset(text: string): Power {
  const [, source] = /drawing from '(\w+) Power'/.exec(text) ?? [];
  const [, charge] = /(\d+)%/.exec(text) ?? [];
  return {
    isOnMains: source === undefined ? null : source === "AC",
    battery: charge === undefined ? null : Number(charge),
  };
}

const listFolder = (folder: string): Promise<readonly string[]> => readdir(folder).catch(() => []);

async function readTrimmed(file: string): Promise<string | null> {
  const text = await readFile(file, "utf8").catch(() => "");
  return text.trim() || null;
}
