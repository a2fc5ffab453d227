/** Tells a missing password from other failures. The members of other holders do not have the owner's password. */
import type { Client } from "pg";

export class MissingPasswordError extends Error {}

const passwordRequests = [
  "authenticationCleartextPassword",
  "authenticationMD5Password",
  "authenticationSASL",
];

/** @throws MissingPasswordError if the database asks for a password, and the client has none */
export async function connect(client: Client): Promise<void> {
  let isAsked = false;
  for (const request of passwordRequests)
    client.connection.once(request, () => {
      isAsked = true;
    });
  await client.connect().catch((error: unknown) => {
    if (!isAsked || client.password) throw error;
    throw new MissingPasswordError("it asks for a password, and DATABASE_PASSWORD is not set");
  });
}
