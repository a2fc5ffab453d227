/** The simulator's own hierarchy and PCCS in this process, with the test's clock. */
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
import { encodeQuote, encodeSignedRegion } from "../../../simulator/src/quote/layout.ts";
import { quoteSigner } from "../../../simulator/src/quote/signer.ts";
import { listenLocally } from "../../support/servers.ts";

export const model = { fmspc: "00de57ac0000", authority: "platform" } as const;

export async function hierarchy(seed = "test"): Promise<Pki> {
  return await createPki(seed, "default");
}

/** A raw quote of a machine without measurements. */
export function quoteOf(pki: Pki, change: { readonly teeTcbSvn?: Uint8Array } = {}): Uint8Array {
  const empty = (bytes: number) => new Uint8Array(bytes);
  const register = empty(48);
  const region = encodeSignedRegion(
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
  return encodeQuote(region, quoteSigner(pki)(region));
}

const answers = new Map<Pki, CollateralHandler>();

/** The certificates are issued only once. */
function answerOf(pki: Pki): CollateralHandler {
  const answer = answers.get(pki) ?? createCollateralHandler(pki);
  answers.set(pki, answer);
  return answer;
}

export type Pccs = Awaited<ReturnType<typeof startPccs>>;

/** How a service, or somebody in between, changes the honest answer to a question. */
export type Change = (question: CollateralRequest, answer: CollateralHandler) => Promise<Reply>;

/** A service that applies the TCB levels of a real model of processors. */
export function withLevelsOf(pki: Pki, model: IntelModel): Change {
  const answer = createCollateralHandler(pki, model);
  return (question) => answer(question);
}

/** Serves on the loopback until the test ends. */
export async function startPccs(
  pki: Pki,
  change: Change = (question, honestly) => honestly(question),
) {
  const state = {
    faults: [] as readonly CollateralFault[],
    now: new Date(),
    asked: [] as string[],
    /** If true, questions are accepted but never answered. */
    isMute: false,
  };
  const answer = answerOf(pki);
  const server = createServer(async (request, response) => {
    const { pathname: path, searchParams: query } = new URL(request.url ?? "/", "http://pccs");
    state.asked.push(request.url ?? "/");
    if (state.isMute) return;
    const { faults, now } = state;
    const reply = await change({ path, query, faults, now }, answer);
    response.writeHead(reply.status, reply.headers).end(reply.body);
  });
  const port = await listenLocally(server);
  const close = () => {
    server.closeAllConnections();
    server.close();
  };
  return { state, url: `http://127.0.0.1:${port}`, close };
}
