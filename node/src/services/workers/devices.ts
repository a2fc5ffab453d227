/** Devices: workers that only work while their owners don't need them. */
import { type Rows, type Service, z } from "../../framework/service.ts";
import type { Worker } from "../market/workers.ts";
import { speakerOf, spoken } from "../signed.ts";
import { type Books, type books, page } from "./books.ts";

const hourMs = 3_600_000;
const open = true;

type Asking = {
  readonly params: { readonly address: string };
  refuse(status: number, code: string, more?: Readonly<Record<string, string>>): never;
};

/** Handles a worker's sign of life. */
export type Beat = (
  c: Books & Pick<Asking, "refuse"> & { readonly caller: string | null },
  by: string,
  free: boolean,
) => { readonly leaseMs: number };

export const beatBody = z.strictObject({ ...spoken, free: z.boolean().default(true) });

export function withDevices<Calls>(base: Service<typeof books, Calls>, beat: Beat) {
  return base
    .query(
      "GET /api/v1/devices",
      {
        open,
        about: "workers that work while their owners don't need them, and the hours that they gave",
        query: z.object(page),
      },
      ({ workers, given, query: { skip, limit } }) =>
        [...workers.entries()]
          .filter(([, { whenIdle }]) => whenIdle)
          .slice(skip, skip + limit)
          .map(([, worker]) => shown(given, worker)),
    )
    .query(
      "GET /api/v1/devices/stats/overview",
      { open, about: "the number of devices, and their total of hours" },
      ({ workers, given }) => {
        const devices = [...workers.entries()].flatMap(([, device]) =>
          device.whenIdle ? device : [],
        );
        const hours = devices.flatMap(({ address }) => hoursOf(given, address));
        return {
          devices: devices.length,
          free: devices.filter(({ active, free }) => active && free).length,
          jobsCompleted: devices.reduce((sum, device) => sum + device.jobsCompleted, 0),
          hoursGiven: hours.reduce((sum, [, given]) => sum + given, 0),
        };
      },
    )
    .query("GET /api/v1/devices/:address", { open, about: "one device" }, (c) =>
      shown(c.given, deviceAt(c)),
    )
    .command(
      "POST /api/v1/devices/:address/heartbeat",
      {
        open,
        about: "a device's heartbeat, which says whether it is free for jobs",
        body: beatBody,
      },
      (c) => beat(c, ownDevice(c, speakerOf(c)).address, c.body.free),
    )
    .command(
      "DELETE /api/v1/devices/:address",
      {
        open,
        about: "the owner takes the device back: it gets no jobs until it reports free again",
        body: z.strictObject(spoken),
      },
      (c) => {
        const device = ownDevice(c, speakerOf(c));
        // Its lease ends by itself.
        c.workers.set(device.address, { ...device, whenIdle: false, free: false });
        return { address: device.address };
      },
    );
}

type Workers = { readonly workers: { get(address: string): Worker | undefined } };

function deviceAt({ workers, params, refuse }: Workers & Asking): Worker {
  const known = workers.get(params.address.toLowerCase());
  return known?.whenIdle === true ? known : refuse(404, "device.unknown");
}

/** A device can only change itself. */
function ownDevice(c: Workers & Asking, by: string): Worker {
  const device = deviceAt(c);
  if (device.address === by) return device;
  const detail = `expected the signature of ${device.address} itself, got that of ${by}`;
  return c.refuse(403, "device.foreign", { detail });
}

function shown(given: Rows<number>, worker: Worker) {
  const { address, active, free, capabilities, jobsCompleted, lastSeenMs } = worker;
  const days = hoursOf(given, address);
  return {
    address,
    free: active && free,
    capabilities,
    jobsCompleted,
    lastSeenMs,
    hoursGiven: days.reduce((sum, [, hours]) => sum + hours, 0),
    /** The last 30 days on which it gave any hours. */
    hoursByDay: Object.fromEntries(days.slice(-30)),
  };
}

/** Hours by day. */
function hoursOf(given: Rows<number>, address: string): readonly (readonly [string, number])[] {
  return [...given.entries(`${address}/`)].map(([place, ms]) => [
    place.slice(address.length + 1),
    ms / hourMs,
  ]);
}
