/** Idle devices as Fog Compute's clients read them. */
import type { WorkerView } from "../../../../../node/src/optional/workers/view.ts";
import type { Market } from "../../../jobs/worker/market.ts";
import type { Notes } from "./notes.ts";
import { share, sum, type Views } from "./views.ts";

type Totals = { readonly jobsCompleted: number; readonly hoursGiven: number };
type Device = Totals & { readonly address: string };

const devicesPath = "/api/idle-compute/devices";
const pageSize = 1_000;

export function createDeviceViews(market: Pick<Market, "call">, notes: Notes): Views {
  /** Only a device's entry as a worker shows whether it is online and has a job. */
  async function listDevices() {
    const devices = [];
    for (let skip = 0; ; skip += pageSize) {
      const query = { skip: `${skip}`, limit: `${pageSize}` };
      const page = await market.call<readonly WorkerView[]>("GET /api/v1/workers", { query });
      devices.push(
        ...page.filter(({ whenIdle }) => whenIdle).map((one) => toFogDevice(notes, one)),
      );
      if (page.length < pageSize) return devices;
    }
  }

  return {
    async [`GET ${devicesPath}`]({ devices }: { readonly devices: readonly Device[] }) {
      const byAddress = new Map((await listDevices()).map((device) => [device.address, device]));
      return { devices: devices.map(({ address }) => byAddress.get(address)) };
    },
    async [`GET ${devicesPath}/:id`]({ address, jobsCompleted, hoursGiven }: Device) {
      const route = "GET /api/v1/workers/:address";
      const device = toFogDevice(notes, await market.call(route, { params: { address } }));
      const { cpu, memory, battery, charging, temperature } = device;
      return {
        ...device,
        capabilities: { cpu, memory, battery, charging, temperature },
        stats: { tasksCompleted: jobsCompleted, computeHours: hoursGiven, uptime: null },
      };
    },
    async "GET /api/idle-compute/stats"({ jobsCompleted, hoursGiven }: Totals) {
      const devices = await listDevices();
      const count = (field: "status" | "type", value: string) =>
        devices.filter((device) => device[field] === value).length;
      const batteries = devices.flatMap(({ battery }) => battery ?? []);
      return {
        totalDevices: devices.length,
        activeDevices: count("status", "active"),
        harvestingDevices: count("status", "harvesting"),
        idleDevices: count("status", "idle") + count("status", "offline"),
        totalResources: {
          cpu: sum(devices, ({ cpu }) => cpu),
          memory: sum(devices, ({ memory }) => memory),
          avgBattery: share(sum(batteries, Number), batteries.length),
        },
        harvestMetrics: {
          tasksCompleted: jobsCompleted,
          totalComputeHours: hoursGiven,
          efficiency: null,
        },
        deviceTypes: Object.fromEntries(
          ["android", "ios", "desktop"].map((type) => [type, count("type", type)]),
        ),
      };
    },
  };
}

/** Type and battery are null for a device that did not register at this adapter. */
function toFogDevice(notes: Notes, worker: WorkerView) {
  const note = notes.findDevice(worker.address);
  return {
    id: note?.id ?? worker.address,
    deviceId: note?.id ?? null,
    address: worker.address,
    type: note?.type ?? null,
    status: toStatus(worker),
    battery: note?.battery ?? null,
    // The adapter reports a device as free while it is charging. Other devices have their own rules.
    charging: note === undefined ? null : worker.free,
    cpu: worker.capabilities.cpu,
    memory: worker.capabilities.memoryMb,
    temperature: null,
    registeredMs: worker.registeredMs,
    lastSeen: new Date(worker.lastSeenMs).toISOString(),
    tasksCompleted: worker.jobsCompleted,
  };
}

function toStatus({ active, free, taken }: WorkerView) {
  if (!active) return "offline";
  if (taken.jobs > 0) return "harvesting";
  return free ? "active" : "idle";
}
