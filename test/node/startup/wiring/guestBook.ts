import { service, table, z } from "../../../../node/src/framework/service.ts";

/** Anybody can store an eighth of a mebibyte with each call. */
export const guestBook = service("guest-book", { guests: table(z.string()) }).command(
  "PUT /guests/:id",
  { open: true },
  ({ guests, params }) => guests.set(params.id, "x".repeat(131_072)),
);
