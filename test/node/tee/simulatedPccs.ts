/** The simulator's certificate hierarchy and PCCS, run in this process with the test's clock. */
import { createServer } from "node:http";
import type { CollateralFault } from "../../../simulator/src/faults.ts";
import {
  type CollateralHandler,
  type CollateralRequest,
  createCollateralHandler,
  type Reply,
} from "../../../simulator/src/pccs/collateral.ts";
import type { IntelModel } from "../../../simulator/src/pccs/intelLevels.ts";
import { teeTcbSvn } from "../../../simulator/src/pki/device.ts";
import { createPki, type Pki } from "../../../simulator/src/pki/pki.ts";
import {
  encodeQuote,
  encodeSignedRegion,
  toVersion5,
  type Version5Body,
} from "../../../simulator/src/quote/layout.ts";
import { quoteSigner } from "../../../simulator/src/quote/signer.ts";
import { listenLocally } from "../../support/servers.ts";

export const model = { fmspc: "00de57ac0000", authority: "platform" } as const;

export async function createTestPki(seed = "test"): Promise<Pki> {
  return await createPki(seed, "default");
}

/** A raw quote of a machine without measurements. */
export function createRawQuote(
  pki: Pki,
  change: { readonly teeTcbSvn?: Uint8Array } = {},
  version5?: Version5Body,
): Uint8Array {
  const empty = (bytes: number) => new Uint8Array(bytes);
  const register = empty(48);
  const version4 = encodeSignedRegion(
    {
      teeTcbSvn,
      mrSeam: register,
      mrSignerSeam: register,
      seamAttributes: empty(8),
      tdAttributes: Uint8Array.of(0, 0, 0, 0x10, 0, 0, 0, 0),
      xfam: empty(8),
      mrtd: register,
      mrConfigId: register,
      mrOwner: register,
      mrOwnerConfig: register,
      reportData: empty(64),
      rtmrs: [register, register, register, register],
      ...change,
    },
    empty(16),
  );
  const region = version5 === undefined ? version4 : toVersion5(version4, version5);
  return encodeQuote(region, quoteSigner(pki)(region));
}

const handlers = new Map<Pki, CollateralHandler>();

/** The certificates are issued only once. */
function getHandler(pki: Pki): CollateralHandler {
  const handle = handlers.get(pki) ?? createCollateralHandler(pki);
  handlers.set(pki, handle);
  return handle;
}

export type Pccs = Awaited<ReturnType<typeof startPccs>>;

/** How a PCCS, or a man in the middle, changes the honest response to a request. */
export type PccsTamper = (
  collateralRequest: CollateralRequest,
  handle: CollateralHandler,
) => Promise<Reply>;

/** A service that applies the TCB levels of a real model of processors. */
export function withIntelTcbLevels(pki: Pki, model: IntelModel): PccsTamper {
  const handle = createCollateralHandler(pki, model);
  return (collateralRequest) => handle(collateralRequest);
}

/** Serves on the loopback until the test ends. */
export async function startPccs(
  pki: Pki,
  change: PccsTamper = (collateralRequest, forward) => forward(collateralRequest),
) {
  const state = {
    faults: [] as readonly CollateralFault[],
    now: new Date(),
    asked: [] as string[],
    /** If true, requests are accepted but get no response. */
    isMute: false,
  };
  const handle = getHandler(pki);
  const server = createServer(async (request, response) => {
    const { pathname: path, searchParams: query } = new URL(request.url ?? "/", "http://pccs");
    state.asked.push(request.url ?? "/");
    if (state.isMute) return;
    const { faults, now } = state;
    const reply = await change({ path, query, faults, now }, handle);
    response.writeHead(reply.status, reply.headers).end(reply.body);
  });
  const port = await listenLocally(server);
  const close = () => {
    server.closeAllConnections();
    server.close();
  };
  return { state, url: `http://127.0.0.1:${port}`, close };
}
