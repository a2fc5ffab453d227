/** Makes a quote for anyone who asks. */
import { service } from "../../../node/src/framework/service.ts";

export const notary = service("notary", {}).raw(
  "GET /notary",
  { open: true },
  async (_, { quote }) => Response.json(await quote("a statement")),
);
