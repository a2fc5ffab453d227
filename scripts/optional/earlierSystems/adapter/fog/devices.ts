/**
 * Translates the writes of Fog Compute's idle devices into signed calls.
 *
 * The cluster identifies a device by its address. The first device gets the adapter's own address, and each further one
 * gets a key that is derived from the adapter's key and the device's id.
 */
import { createHmac } from "node:crypto";
import { z } from "zod";
import { findMembers } from "../../../../clusterAccess/find.ts";
import { loadOrCreateKey } from "../../../../lib/key.ts";
import { type Market, openMarket } from "../../../jobs/worker/market.ts";
import { hardware, refuse, toCapabilities } from "../fields.ts";
import { type Adapter, defineWrite, registerWorker, type WriteHandler } from "../writes.ts";
import type { DeviceNote, Notes } from "./notes.ts";

type DeviceSigner = Pick<Market, "address" | "signedCall">;
type DeviceContext = {
  readonly adapter: Adapter;
  readonly notes: Notes;
  /** Opens the market with the key that is derived from a device's id. */
  readonly openDerived: (id: string) => Promise<DeviceSigner>;
};

const battery = z.coerce.number().min(0).max(100).optional();
/** A device is free for jobs while it is charging. */
const isCharging = z.union([z.boolean(), z.stringbool()]).default(true);
const registration = hardware.extend({
  device_id: z.string().min(1).max(200),
  device_type: z.string().max(64).optional(),
  battery_percent: battery,
  is_charging: isCharging,
});
const heartbeat = z.object({ battery, is_charging: isCharging });

const devices = "/api/idle-compute/devices";

export function createDeviceWrites(
  adapter: Adapter,
  notes: Notes,
): Readonly<Record<string, WriteHandler>> {
  const context = { adapter, notes, openDerived: createDerivedMarkets(adapter) };
  /** Registrations run one at a time, so that no two devices get the adapter's own address. */
  let queue: Promise<unknown> = Promise.resolve();
  return {
    [`POST ${devices}`]: defineWrite(registration, (input) => {
      const registered = queue.then(() => register(context, input));
      queue = registered.catch(() => undefined);
      return registered;
    }),
    [`POST ${devices}/:id/heartbeat`]: defineWrite(heartbeat, async (input, id) => {
      const result = await sendHeartbeat(await findSigner(context, id), input.is_charging);
      const note = notes.findDevice(id);
      if (note !== undefined && input.battery !== undefined && input.battery !== note.battery)
        await notes.setDevice({ ...note, battery: input.battery });
      return { ...result, deviceId: id, acknowledged: true };
    }),
    [`DELETE ${devices}/:id`]: defineWrite(z.object({}), async (_input, id) => {
      const { address, signedCall } = await findSigner(context, id);
      const result = await signedCall<object>(`DELETE ${devices}/:address`, {}, { address });
      await notes.deleteDevice(address);
      return { ...result, deviceId: id, status: "unregistered" };
    }),
  };
}

async function register(
  { adapter, notes, openDerived }: DeviceContext,
  input: z.output<typeof registration>,
) {
  const { device_id: id, device_type: type = null, battery_percent: battery = null } = input;
  const { market } = adapter.jobContext;
  const note = notes.findDevice(id);
  const isFirst = (note?.address ?? findOwnAddress(notes, market, id)) === market.address;
  const signer = isFirst ? market : await openDerived(note?.id ?? id);
  // The adapter claims jobs only with its own key, so a further device must not be offered any.
  const capabilities = { ...toCapabilities(input), docker: false, wasm: false };
  const registered = isFirst
    ? await registerWorker(adapter, input, { whenIdle: true })
    : await signer.signedCall<object>(`POST ${devices}`, { capabilities });
  await notes.setDevice({ id: note?.id ?? id, address: signer.address, type, battery });
  await sendHeartbeat(signer, input.is_charging);
  return { ...registered, free: input.is_charging, deviceId: id, status: "registered" };
}

function sendHeartbeat({ address, signedCall }: DeviceSigner, free: boolean): Promise<object> {
  return signedCall(`POST ${devices}/:address/heartbeat`, { free }, { address });
}

/** Earlier releases kept no notes, so an unknown id stands for the adapter's own address until a device has that. */
function findOwnAddress(notes: Notes, { address }: DeviceSigner, id: string): string | undefined {
  return id.toLowerCase() === address || notes.findDevice(address) === undefined
    ? address
    : undefined;
}

/** @throws RefusedError device.unknown */
export function requireDevice(
  notes: Notes,
  own: DeviceSigner,
  id: string,
): Pick<DeviceNote, "id" | "address"> {
  const note = notes.findDevice(id);
  const address = note?.address ?? findOwnAddress(notes, own, id);
  if (address !== undefined) return { id: note?.id ?? id, address };
  const detail = `device ${id} has not registered at this adapter: expected POST ${devices} first`;
  return refuse(404, "device.unknown", detail);
}

async function findSigner({ adapter, notes, openDerived }: DeviceContext, id: string) {
  const { market } = adapter.jobContext;
  const device = requireDevice(notes, market, id);
  return device.address === market.address ? market : await openDerived(device.id);
}

/** Each key's market is opened once, because it numbers the key's calls. */
function createDerivedMarkets({ options, jobContext }: Adapter): DeviceContext["openDerived"] {
  const markets = new Map<string, Market>();
  return async (id) => {
    const known = markets.get(id);
    if (known !== undefined) return known;
    const hmac = createHmac("sha256", (await loadOrCreateKey(options.key)).toLowerCase());
    const market = await openMarket({
      members: await findMembers(options),
      signer: `0x${hmac.update(`device ${id}`).digest("hex")}`,
      contract: jobContext.market.contract,
      token: options.token,
    });
    return markets.getOrInsert(id, market);
  };
}
