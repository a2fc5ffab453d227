/** Translates the writes of Fog Compute's idle devices into signed calls. */
import { z } from "zod";
import { hardware, refuse } from "../fields.ts";
import { type Adapter, defineWrite, registerWorker, type WriteHandler } from "../writes.ts";

const power = {
  /** A device is free for jobs while it is charging. */
  is_charging: z.union([z.boolean(), z.stringbool()]).default(true),
};
const device = hardware.extend({ device_id: z.string().min(1), ...power });
const deviceHeartbeat = z.object(power);

export function createDeviceWrites(adapter: Adapter): Readonly<Record<string, WriteHandler>> {
  const { market } = adapter.jobContext;
  const devices = "/api/idle-compute/devices";
  const addressParams = { address: market.address };
  let deviceId: string | null = null;
  /** The cluster identifies a device by its address, so a second device on this adapter would replace the first. */
  async function asDevice(id: string, call: () => Promise<object>) {
    if (deviceId !== null && deviceId !== id && id.toLowerCase() !== market.address) {
      const detail = `this adapter already serves device ${deviceId}; start a separate adapter for device ${id}`;
      refuse(409, "device.other", detail);
    }
    const result = await call();
    if (id.toLowerCase() !== market.address) deviceId = id;
    return { ...result, deviceId: id };
  }
  const sendHeartbeat = (free: boolean) =>
    market.signedCall<object>(`POST ${devices}/:address/heartbeat`, { free }, addressParams);
  return {
    [`POST ${devices}`]: defineWrite(device, (input) =>
      asDevice(input.device_id, async () => {
        const registered = await registerWorker(adapter, input, { whenIdle: true });
        await sendHeartbeat(input.is_charging);
        return { ...registered, free: input.is_charging };
      }),
    ),
    [`POST ${devices}/:id/heartbeat`]: defineWrite(deviceHeartbeat, (input, id) =>
      asDevice(id, () => sendHeartbeat(input.is_charging)),
    ),
    [`DELETE ${devices}/:id`]: defineWrite(deviceHeartbeat.pick({}), async (_input, id) => {
      const result = await asDevice(id, () =>
        market.signedCall(`DELETE ${devices}/:address`, {}, addressParams),
      );
      deviceId = null;
      return result;
    }),
  };
}
