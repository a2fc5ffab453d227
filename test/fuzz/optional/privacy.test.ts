/** A relay and a gateway get random and damaged requests. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type BinaryRequest,
  readResponse,
  writeRequest,
} from "../../../node/src/sealed/binaryHttp.ts";
import { mediaTypes, readKeyConfig, sealRequest } from "../../../node/src/sealed/encapsulation.ts";
import { startMembers } from "../../node/optional/privacy/members.ts";
import { byteMutations, mutateBytes } from "../support/mutations.ts";
import { runs } from "../support/runs.ts";

const latin1 = fc
  .uint8Array({ maxLength: 100 })
  .map((bytes) => Buffer.from(bytes).toString("latin1"));
const content = {
  fields: fc.array(fc.tuple(latin1, latin1), { maxLength: 5 }),
  body: fc.uint8Array({ maxLength: 20_000 }).map((bytes) => new Uint8Array(bytes)),
};
const requests: fc.Arbitrary<BinaryRequest> = fc.record({
  method: latin1,
  scheme: latin1,
  authority: latin1,
  path: latin1,
  ...content,
});

test("an encrypted request gets an encrypted response, and anything else gets an error", async () => {
  const [relay, gateway] = startMembers();
  if (relay === undefined || gateway === undefined) return expect.fail();
  const listed = await gateway.app.request(`/api/v1/privacy/keys/${gateway.wallet}`);
  // Skip the length field of the first configuration in the list.
  const key = readKeyConfig(new Uint8Array(await listed.arrayBuffer()).subarray(2));
  const send = (body: Uint8Array) =>
    relay.app.request(`/api/v1/privacy/relay/${gateway.wallet}`, {
      method: "POST",
      headers: { "content-type": mediaTypes.request },
      body: new Uint8Array(body),
    });
  const messages = fc.oneof(requests.map(writeRequest), fc.uint8Array({ maxLength: 200 }));
  await fc.assert(
    fc.property(messages, byteMutations, async (message, mutation) => {
      const { sealed, openResponse } = await sealRequest(key, message);
      const sealedResponse = await send(sealed);
      expect(sealedResponse.status).toBe(200);
      const opened = await openResponse(new Uint8Array(await sealedResponse.arrayBuffer()));
      expect(readResponse(opened).status).toBeLessThan(500);
      const mutated = await send(mutateBytes(sealed, mutation));
      expect([400, 409]).toContain(mutated.status);
      expect(mutated.headers.get("content-type")).toBe("application/problem+json");
    }),
    runs(150),
  );
});
