import { createHash } from "node:crypto";

type Entry = { readonly imr: number; readonly digest: string };

/** Computes RTMR0 to RTMR3 from the digests that an event log states, without checking them against the payloads. */
export function replayDigests(eventLog: string): readonly string[] {
  const entries: readonly Entry[] = JSON.parse(eventLog);
  return [0, 1, 2, 3].map((register) =>
    entries
      .filter(({ imr }) => imr === register)
      .reduce(
        (value, { digest }) =>
          createHash("sha384").update(`${value}${digest}`, "hex").digest("hex"),
        "00".repeat(48),
      ),
  );
}
