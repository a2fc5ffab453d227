// The services that the scripts of this folder load. `seats` is the README's, with a few more routes.
import { service, table, value, z } from "/work/trees/under/node/src/framework/service.ts";

const reservation = z.object({ guest: z.string().min(1).max(100) });
const range = z.object({ from: z.int(), count: z.int() });

export const seats = service("seats", { seats: table(reservation), blobs: table(z.string()), other: value(z.int()) })
  .watch("GET /seats", ({ seats }) => seats, { open: true })
  .watch("GET /blobs", ({ blobs }) => blobs)
  .query("GET /seats/:seat", ({ seats, params }) => seats.get(params.seat) ?? null)
  .query("GET /seat-count", ({ seats }) => seats.size)
  .command("PUT /seats/:seat", { body: reservation }, ({ seats, params, body, refuse }) => {
    if (seats.has(params.seat)) refuse(409, "seat.taken");
    seats.set(params.seat, body);
  })
  .command("DELETE /seats/:seat", (c) => void c.seats.delete(c.params.seat))
  .command("POST /seat", { body: reservation.extend({ seat: z.string() }) }, (c) => c.seats.set(c.body.seat, { guest: c.body.guest }))
  .command("POST /other", (c) => c.other.set((c.other.get() ?? 0) + 1))
  .command("POST /fill", { body: range }, ({ seats, body, chargeTo }) => { chargeTo("store");
    for (let n = body.from; n < body.from + body.count; n++) seats.set(`s${n}`, { guest: `Guest number ${n}` });
  })
  .command("POST /clear", { body: range }, ({ seats, body }) => {
    for (let n = body.from; n < body.from + body.count; n++) seats.delete(`s${n}`);
  })
  .command("PUT /blobs/:id", { body: z.string() }, (c) => c.blobs.set(c.params.id, c.body))
  .command("POST /any", { body: z.json() }, () => {})
;
