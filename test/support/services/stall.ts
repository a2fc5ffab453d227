/** Has an open route of each kind, for sealed calls. */
import { service, table, z } from "../../../node/src/framework/service.ts";

let openStreams = 0;

export const stall = service("stall", { wares: table(z.string()) })
  .watch("GET /wares", ({ wares }) => wares, { open: true })
  .query("GET /wares/hidden", () => "needs a permission")
  .query("GET /wares/:id", { open: true }, ({ params }) => params)
  .command("POST /wares", { open: true }, ({ wares, caller }) => {
    wares.set(`${wares.size}`, "a secret ware");
    return { count: wares.size, caller };
  })
  .raw("POST /echo", { open: true }, async ({ request, read, address, caller }) => {
    const { length } = await read(2 ** 20);
    const token = request.headers.get("authorization");
    return Response.json({ length, address, caller, token }, { headers: { "x-inner": "1" } });
  })
  .raw("GET /streams", { open: true }, async () => Response.json(openStreams))
  .raw("GET /streams/:kind", { open: true }, async ({ params }) => {
    openStreams += 1;
    const body = new ReadableStream({
      pull(controller) {
        if (params.kind === "endless") controller.enqueue(new Uint8Array(65_536));
        if (params.kind === "failing") controller.error(new Error("the source has failed"));
      },
      cancel() {
        openStreams -= 1;
      },
    });
    return new Response(body, { headers: { "content-type": "text/event-stream" } });
  });
