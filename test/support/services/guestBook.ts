/** Has long rows, a timer and a private value, all for callers without a login. */
import { service, table, value, z } from "../../../node/src/framework/service.ts";

const open = true;

export const guestBook = service("guest-book", {
  guests: table(z.string()),
  bell: value(z.boolean()),
  secret: value(z.boolean(), { private: true }),
});

const ring = guestBook.timer("ring", z.null(), ({ bell }) => bell.set(true));

guestBook
  .command("PUT /guests/:id", { open }, ({ guests, params }) =>
    guests.set(params.id, "x".repeat(131_072)),
  )
  .command("POST /secret", { open }, ({ secret }) => secret.set(true))
  .command("POST /bell", { open }, ({ at, now }) => void at(now + 1, ring, null))
  .query("GET /bell", { open }, ({ bell }) => ({ hasRung: bell.get() ?? false }));
