/** Devices: workers that only work while their owners don't need them. */
import { type Rows, type Service, z } from "../../framework/service.ts";
import { authenticateCall, signatureFields } from "../../services/signed.ts";
import type { Worker } from "../market/workers.ts";
import { page, type WorkerTables, type workerTables } from "./tables.ts";

const hourMs = 3_600_000;
const open = true;

type DeviceCall = {
  readonly params: { readonly address: string };
  refuse(status: number, code: string, more?: Readonly<Record<string, string>>): never;
};

/** Handles a worker's heartbeat. */
export type HandleHeartbeat = (
  context: WorkerTables & Pick<DeviceCall, "refuse"> & { readonly caller: string | null },
  by: string,
  free: boolean,
) => { readonly leaseMs: number };

export const heartbeatBody = z.strictObject({
  ...signatureFields,
  free: z.boolean().default(true),
});

export function withDevices<Calls>(
  base: Service<typeof workerTables, Calls>,
  handleHeartbeat: HandleHeartbeat,
) {
  return base
    .query(
      "GET /api/v1/devices",
      {
        open,
        about:
          "devices (workers that run jobs only while idle), and the hours for which they were available",
        query: z.object(page),
      },
      ({ workers, given: availability, query: { skip, limit } }) =>
        [...workers.entries()]
          .filter(([, { whenIdle }]) => whenIdle)
          .slice(skip, skip + limit)
          .map(([, worker]) => toDeviceView(availability, worker)),
    )
    .query(
      "GET /api/v1/devices/stats/overview",
      { open, about: "the number of devices, and their total hours of availability" },
      ({ workers, given: availability }) => {
        const devices = [...workers.entries()].flatMap(([, device]) =>
          device.whenIdle ? device : [],
        );
        const hours = devices.flatMap(({ address }) => listHoursByDay(availability, address));
        return {
          devices: devices.length,
          free: devices.filter(({ active, free }) => active && free).length,
          jobsCompleted: devices.reduce((sum, device) => sum + device.jobsCompleted, 0),
          hoursGiven: hours.reduce((sum, [, availability]) => sum + availability, 0),
        };
      },
    )
    .query("GET /api/v1/devices/:address", { open, about: "one device" }, (context) =>
      toDeviceView(context.given, requireDevice(context)),
    )
    .command(
      "POST /api/v1/devices/:address/heartbeat",
      {
        open,
        about: "a device's heartbeat, which says whether it is free for jobs",
        body: heartbeatBody,
      },
      (context) =>
        handleHeartbeat(
          context,
          requireOwnDevice(context, authenticateCall(context)).address,
          context.body.free,
        ),
    )
    .command(
      "DELETE /api/v1/devices/:address",
      {
        open,
        about: "withdraws the device: it gets no jobs until it reports that it is free again",
        body: z.strictObject(signatureFields),
      },
      (context) => {
        const device = requireOwnDevice(context, authenticateCall(context));
        // This adds no row, so a full share need not prevent it.
        context.chargeTo("store");
        // The device's lease is left to expire.
        context.workers.set(device.address, { ...device, whenIdle: false, free: false });
        return { address: device.address };
      },
    );
}

type Workers = { readonly workers: { get(address: string): Worker | undefined } };

function requireDevice({ workers, params, refuse }: Workers & DeviceCall): Worker {
  const worker = workers.get(params.address.toLowerCase());
  return worker?.whenIdle === true ? worker : refuse(404, "device.unknown");
}

/** A device can only change itself. */
function requireOwnDevice(context: Workers & DeviceCall, by: string): Worker {
  const device = requireDevice(context);
  if (device.address === by) return device;
  const detail = `expected the signature of ${device.address} itself, got that of ${by}`;
  return context.refuse(403, "device.foreign", { detail });
}

function toDeviceView(availability: Rows<number>, worker: Worker) {
  const { address, active, free, capabilities, jobsCompleted, lastSeenMs } = worker;
  const days = listHoursByDay(availability, address);
  return {
    address,
    free: active && free,
    capabilities,
    jobsCompleted,
    lastSeenMs,
    hoursGiven: days.reduce((sum, [, hours]) => sum + hours, 0),
    /** The last 30 days on which the device was available for jobs. */
    hoursByDay: Object.fromEntries(days.slice(-30)),
  };
}

/** Returns the hours for which the device was available, by day. */
function listHoursByDay(
  availability: Rows<number>,
  address: string,
): readonly (readonly [string, number])[] {
  return [...availability.entries(`${address}/`)].map(([key, ms]) => [
    key.slice(address.length + 1),
    ms / hourMs,
  ]);
}
