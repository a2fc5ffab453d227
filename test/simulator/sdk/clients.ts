/** The published clients of the guest agent, each over both transports. */
import { DstackClientV0, TappdClient } from "@phala/dstack-sdk";
import type { SimulatorSettings } from "../../../simulator/src/simulator.ts";
import { freePort } from "../../support/processes.ts";
import { type RunningSimulator, startTestSimulator } from "../support.ts";

export type Transport = "unix" | "tcp";
export const transports: readonly Transport[] = ["unix", "tcp"];

export type ConnectedClient<Client> = {
  readonly client: Client;
  readonly simulator: RunningSimulator;
};

export async function dstackClient(transport: Transport): Promise<ConnectedClient<DstackClientV0>> {
  const { simulator, url } = await endpoints({});
  const client = new DstackClientV0(transport === "tcp" ? url : simulator.socket);
  return { client, simulator };
}

export async function tappdClient(
  transport: Transport,
  overrides: Partial<SimulatorSettings> = {},
): Promise<ConnectedClient<TappdClient>> {
  const { simulator, url } = await endpoints(overrides);
  const client = new TappdClient(transport === "tcp" ? url : simulator.tappdSocket);
  return { client, simulator };
}

async function endpoints(
  overrides: Partial<SimulatorSettings>,
): Promise<{ readonly simulator: RunningSimulator; readonly url: string }> {
  const port = await freePort();
  const simulator = await startTestSimulator({ tcp: { host: "127.0.0.1", port }, ...overrides });
  return { simulator, url: `http://127.0.0.1:${port}` };
}
