/** Oblivious requests that were changed on their way, or made to be misinterpreted. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type BinaryRequest,
  readRequest,
  readResponse,
  writeRequest,
  writeResponse,
} from "../../../node/src/sealed/binaryHttp.ts";
import { openRequest, sealRequest } from "../../../node/src/sealed/encapsulation.ts";
import { generateKeyPair } from "../../../node/src/sealed/hpke.ts";
import { createRecipient } from "../../../node/src/sealed/recipient.ts";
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
const responses = fc.record({ status: fc.integer({ min: 200, max: 599 }), ...content });

test("Binary HTTP requests and responses survive encoding and decoding", async () => {
  await fc.assert(
    fc.property(requests, responses, (request, response) => {
      expect(readRequest(writeRequest(request))).toEqual(request);
      expect(readResponse(writeResponse(response))).toEqual(response);
    }),
    runs(300),
  );
});

test("mutated Binary HTTP bytes parse as a message, or fail with an error that says what was expected", async () => {
  const changes = fc.array(byteMutations, { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(requests, responses, changes, (request, response, each) => {
      for (const [written, read, write] of [
        [writeRequest(request), readRequest, writeRequest],
        // Marked as a streamed request, so mostly misinterpreted.
        [Uint8Array.of(2, ...writeRequest(request).subarray(1)), readRequest, writeRequest],
        [writeResponse(response), readResponse, writeResponse],
      ] as const) {
        const mutated = each.reduce(mutateBytes, written);
        const got = resultOrError(() => read(mutated));
        if (got instanceof Error) expect(got.message).toMatch(/^Binary HTTP: expected /);
        else expect(read(write(got as never))).toEqual(got);
      }
    }),
    runs(600),
  );
});

test("a tampered encrypted request cannot be decrypted", async () => {
  const { privateKey, publicKey } = await generateKeyPair();
  const { sealed } = await sealRequest({ id: 1, publicKey }, Buffer.from("GET /"));
  await fc.assert(
    fc.property(byteMutations, async (mutation) => {
      const mutated = mutateBytes(sealed, mutation);
      fc.pre(Buffer.compare(mutated, sealed) !== 0);
      await expect(openRequest(await createRecipient(privateKey), mutated)).rejects.toThrow();
    }),
    runs(200),
  );
});

function resultOrError<Result>(run: () => Result): Result | Error {
  try {
    return run();
  } catch (error) {
    return error as Error;
  }
}
