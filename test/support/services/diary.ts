/** Has a private table for signed-in users, and each kind of route. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const signedIn = true;

export const diary = service("diary", { days: table(z.string(), { private: true }) })
  .watch("GET /days", (c) => c.days.under(c.caller), { signedIn })
  .command("POST /days", { signedIn }, (c) => {
    c.days.under(c.caller).set(String(c.index), "a day");
    return { caller: c.caller, logIndex: c.logIndex };
  })
  .command("POST /long-day", { signedIn }, (c) =>
    c.days.under(c.caller).set("long", "x".repeat(131_072)),
  )
  .command("POST /anchored-day", { signedIn, anchored: 0 }, (c) => c.caller)
  .command("DELETE /sign-ins", { signedIn }, (c) => c.endSignIns(c.caller))
  .query("GET /me", { signedIn }, (c) => c.caller)
  .query("GET /anyone", { open: true }, (c) => ({ caller: c.caller }))
  .query("GET /staff", () => "for users of the store")
  .raw("GET /me/raw", { signedIn }, async ({ caller }) => Response.json(caller))
  .raw("GET /me/staff", { signedIn }, async ({ requirePermission }) => {
    await requirePermission();
    return new Response("for users of the store");
  })
  // An oblivious request takes this way.
  .raw("GET /me/served", { signedIn }, ({ request }, { serve, endpoint }) => {
    const headers = { authorization: request.headers.get("x-session") ?? "" };
    return serve(new Request(`${endpoint}/me`, { headers }));
  })
  .raw("GET /me/ticks", { signedIn }, async () => {
    const body = new ReadableStream({
      async pull(controller) {
        await new Promise((resolve) => setTimeout(resolve, 20));
        controller.enqueue(Buffer.from(": tick\n\n"));
      },
    });
    return new Response(body, { headers: { "content-type": "text/event-stream" } });
  });
