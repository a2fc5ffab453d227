/** Seats that are reserved once each, whichever member is asked. Replace the table and the routes with your own. */
import { service, table, z } from "dstack-cluster/service";

const reservation = z.object({ guest: z.string().min(1).max(100) });

export default service("my-service", { seats: table(reservation) })
  .watch("GET /seats", ({ seats }) => seats, "all reservations, and how they change")
  .command(
    "PUT /seats/:seat",
    { about: "reserves a free seat", body: reservation.strict() },
    ({ seats, params, body, refuse }) => {
      const taken = seats.get(params.seat);
      if (taken !== undefined) refuse(409, "seat.taken", { guest: taken.guest });
      seats.set(params.seat, body);
      return body;
    },
  )
  .command("DELETE /seats/:seat", { about: "frees a seat" }, ({ seats, params, refuse }) => {
    if (!seats.delete(params.seat)) refuse(404, "seat.free");
  });
