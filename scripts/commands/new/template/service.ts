import { service, table, z } from "dstack-cluster/service";

const reservation = z.object({ guest: z.string().min(1).max(100) });

export default service("my-service", { seats: table(reservation) })
  .watch("GET /seats", ({ seats }) => seats)
  .command("PUT /seats/:seat", { body: reservation }, ({ seats, params, body, refuse }) => {
    if (seats.has(params.seat)) refuse(409, "seat.taken");
    seats.set(params.seat, body);
  });
