/** The services that `bench --service` adds to its members. */
import { service, table, value, z } from "dstack-cluster/service";
import { authenticateCall, nonces, signatureFields } from "dstack-cluster/signed";

const reservation = z.object({ guest: z.string().min(1).max(100) });
const reservations = z.record(z.string(), reservation);
const batch = z.object({ count: z.int() });

const base = service("seats", {
  nonces,
  seats: table(reservation),
  board: table(reservation),
  finished: value(z.int()),
});
const timer = base.timer("timer", z.int(), (c) => c.finished.set((c.finished.get() ?? 0) + 1));
const effect = base.effect(
  "effect",
  z.int(),
  async (number) => number,
  (c) => c.finished.set((c.finished.get() ?? 0) + 1),
);

export const seats = base
  .command("POST /seats", { body: reservations }, (c) => {
    for (const [seat, row] of Object.entries(c.body)) c.seats.set(seat, row);
    return Object.keys(c.body).length;
  })
  .command("PUT /seats/:seat", { open: true, body: reservation }, (c) => {
    c.seats.set(c.params.seat, c.body);
    return c.body;
  })
  .command("PUT /signed/:seat", { body: reservation.extend(signatureFields) }, (c) => {
    authenticateCall(c);
    const row = { guest: c.body.guest };
    c.seats.set(c.params.seat, row);
    return row;
  })
  .query("GET /seats/:seat", { open: true }, (c) => {
    return c.seats.get(c.params.seat) ?? c.refuse(404, "seat.unknown");
  })
  .watch("GET /seats", (c) => c.seats)
  .watch("GET /board", (c) => c.board, { open: true })
  .command("PUT /board/:seat", { body: reservation }, (c) => {
    c.board.set(c.params.seat, c.body);
    return c.body;
  })
  .command("POST /timers", { body: batch }, (c) => {
    for (let number = 0; number < c.body.count; number++) c.at(c.now, timer, number);
    return c.body.count;
  })
  .command("POST /effects", { body: batch }, (c) => {
    for (let number = 0; number < c.body.count; number++) c.run(effect, number);
    return c.body.count;
  })
  .query("GET /finished", (c) => c.finished.get() ?? 0);

export const notes = service("notes", { notes: table(reservation, { private: true }) })
  .command("POST /notes", { body: reservations }, (c) => {
    for (const [seat, row] of Object.entries(c.body)) c.notes.set(seat, row);
    return Object.keys(c.body).length;
  })
  .command("PUT /notes/:seat", { body: reservation }, (c) => {
    c.notes.set(c.params.seat, c.body);
    return c.body;
  });

export const lots = service("lots", {
  lots: table(z.object({ ends: z.int() }), { indexes: { ends: ["ends"] } }),
})
  .command("POST /lots", { body: batch.extend({ from: z.int() }) }, ({ lots, body }) => {
    for (let ends = body.from; ends < body.from + body.count; ends++)
      lots.set(String(ends), { ends });
    return body.count;
  })
  .query("GET /lots/:order/:bound", ({ lots, params }) => {
    const bound = Number(params.bound);
    return lots.by.ends.page(
      params.order === "asc" ? { from: bound } : { to: bound, order: "desc" },
    );
  });
