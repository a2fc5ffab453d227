import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  busyBetween,
  parsePmset,
  readCelsius,
  readPower,
} from "../../../../../../scripts/optional/jobs/worker/device/readings.ts";
import { temporaryFolder } from "../../../../../support/folders.ts";

/** The structure of /sys: a folder for each device, with a file for each value. */
async function folderWith(things: Readonly<Record<string, Readonly<Record<string, string>>>>) {
  const folder = temporaryFolder();
  for (const [name, values] of Object.entries(things)) {
    await mkdir(join(folder, name));
    for (const [file, text] of Object.entries(values)) {
      await writeFile(join(folder, name, file), `${text}\n`);
    }
  }
  return folder;
}

const battery = { type: "Battery", status: "Discharging", capacity: "41" };
const mouse = { type: "Battery", scope: "Device", status: "Discharging", capacity: "3" };

test.each([
  ["a laptop on battery", { BAT0: battery, AC: { type: "Mains", online: "0" } }, false, 41],
  ["a laptop on mains power", { BAT0: battery, AC: { type: "Mains", online: "1" } }, true, 41],
  ["a machine with a wireless mouse", { mouse }, null, null],
  ["a machine that lists no power supply", {}, null, null],
])("the power state of %s is read", async (_, supplies, isOnMains, charge) => {
  expect(await readPower(await folderWith(supplies))).toEqual({ isOnMains, battery: charge });
});

test("the temperature is that of the hottest zone", async () => {
  const zones = { thermal_zone0: { temp: "41000" }, thermal_zone1: { temp: "83500" } };
  const others = { cooling_device0: { temp: "99000" }, thermal_zone2: {} };
  expect(await readCelsius(await folderWith({ ...zones, ...others }))).toBe(83.5);
  expect(await readCelsius("/nowhere")).toBeNull();
});

test("the output of macOS's pmset is parsed", () => {
  const drained = "Now drawing from 'Battery Power'\n -InternalBattery-0\t87%; discharging; 5:12";
  expect(parsePmset(drained)).toEqual({ isOnMains: false, battery: 87 });
  expect(parsePmset("Now drawing from 'AC Power'\n")).toEqual({ isOnMains: true, battery: null });
  expect(parsePmset("")).toEqual({ isOnMains: null, battery: null });
});

test("processor time used by jobs does not count as the device owner's activity", () => {
  const cpu = (user: number, idle: number) => ({ times: { user, idle, nice: 0, sys: 0, irq: 0 } });
  const [before, now] = [
    [cpu(0, 0), cpu(0, 0)],
    [cpu(100, 0), cpu(50, 50)],
  ];
  expect(busyBetween(before, now, 0)).toBe(0.75);
  expect(busyBetween(before, now, 1)).toBe(0.25);
  expect(busyBetween(before, now, 2)).toBe(0);
  expect(busyBetween(now, now, 0)).toBeNull();
});
