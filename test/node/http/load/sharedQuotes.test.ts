import { expect, test, vi } from "vitest";
import { createSharedQuotes } from "../../../../node/src/http/load/sharedQuotes.ts";
import { combineNonces } from "../../../../node/src/lib/sharedNonce.ts";
import type { Attestation } from "../../../../node/src/runtime/api/evidence.ts";

const quote = async (nonce: string | null) => ({ reportData: nonce }) as Attestation;

test("requests that arrive during a quote share the next one, even if that quote fails", async () => {
  const slow = Promise.withResolvers<Attestation>();
  const attestation = vi.fn(quote).mockReturnValueOnce(slow.promise);
  const share = createSharedQuotes({ attestation });
  const first = share("01", "gateway");
  await expect.poll(() => attestation).toHaveBeenCalled();
  const later = Promise.all([share("02", "gateway"), share("03", "gateway")]);
  slow.reject(new Error("no agent"));
  await expect(first).rejects.toThrow("no agent");
  const expected = { nonces: ["02", "03"], reportData: combineNonces(["02", "03"]) };
  expect(await later).toEqual([expected, expected]);
});

test("1,024 requests of one address take four quotes, and leave room only for others", async () => {
  const attestation = vi.fn(quote);
  const share = createSharedQuotes({ attestation });
  const waiting = Array.from({ length: 1_024 }, () => share("01", "gateway"));
  await expect(share("02", "gateway")).rejects.toMatchObject({ fault: { code: "overloaded" } });
  await Promise.all([...waiting, share("03", "other")]);
  expect(attestation).toHaveBeenCalledTimes(5);
});
