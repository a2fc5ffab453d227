/**
 * Takes the place of Pinata, to which Lamda's agent uploads its result: a form with the field `file`, and a bearer
 * token. The agent reads `IpfsHash` from the response, and reports it over NATS.
 */
import { Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import { bodyLimit } from "hono/body-limit";
import { computeCid } from "../../../../node/src/services/cid.ts";
import { outputMax } from "../../../optional/jobs/worker/output.ts";

export type Uploads = {
  readonly app: Hono;
  /** A recent upload; undefined if there is none with this CID. */
  find(cid: string): Uint8Array | undefined;
};

/** The agent runs one job at a time, and reports each upload at once. So older files are not needed. */
const filesMax = 4;
/** Room for the form's boundaries and headers. */
const formBytesMax = outputMax.bytes + 4_096;

/** @param token the agent's `PINATA_JWT` */
export function createUploads(token: string): Uploads {
  const files = new Map<string, Uint8Array>();
  const app = new Hono().post(
    "/pinning/pinFileToIPFS",
    bearerAuth({ token }),
    bodyLimit({ maxSize: formBytesMax }),
    async (context) => {
      const { file } = await context.req.parseBody().catch(() => ({ file: null }));
      if (!(file instanceof File)) return context.text("expected a form with a `file`", 400);
      const bytes = await file.bytes();
      const cid = await computeCid(bytes);
      files.delete(cid);
      files.set(cid, bytes);
      for (const oldCid of [...files.keys()].slice(0, -filesMax)) files.delete(oldCid);
      return context.json({ IpfsHash: cid, PinSize: bytes.length });
    },
  );
  return { app, find: (cid) => files.get(cid) };
}
