/** Answers IPFS's `add`, with which VeriFrame's programs upload files. The files are stored in the cluster. */
import { readBytes } from "../../../../../node/src/http/message/body.ts";
import { fileBytesMax } from "../../../../../node/src/services/cid.ts";
import type { Content } from "../../../jobs/worker/content.ts";
import { refuse } from "../fields.ts";

/** Room for the boundaries and headers of a multipart body. */
const framingBytesMax = 16_384;

export async function addFile(content: Pick<Content, "upload">, request: Request) {
  const body = Buffer.from(await readBytes(request, fileBytesMax + framingBytesMax));
  const form = await new Response(body, { headers: request.headers }).formData().catch(() => null);
  const [file, ...others] = form?.values() ?? [];
  if (!(file instanceof File) || others.length > 0)
    refuse(400, "request.invalid", "the body: expected multipart/form-data with exactly one file");
  if (file.size > fileBytesMax) {
    const detail = `${file.name}: expected at most ${fileBytesMax} bytes, got ${file.size}`;
    refuse(413, "request.tooLarge", detail);
  }
  const cid = await content.upload(new Uint8Array(await file.arrayBuffer()));
  return Response.json({ Name: file.name, Hash: cid, Size: `${file.size}` });
}
