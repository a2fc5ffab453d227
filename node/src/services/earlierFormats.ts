/**
 * The formats of the built-in services in 0.1.0 and 0.2.0, whose members cannot report them. Later releases report
 * their own, so `earlierFormats.jsonl` never gets another release. Its test derives it from the releases' sources.
 */
import { readFileSync } from "node:fs";
import type { Format } from "../framework/formats.ts";

export type EarlierRelease = "0.1.0" | "0.2.0";

export function readEarlierFormats(release: EarlierRelease): readonly Format[] {
  const text = readFileSync(new URL("./earlierFormats.jsonl", import.meta.url), "utf8");
  return text
    .trimEnd()
    .split("\n")
    .flatMap((line) => {
      const { releases, ...format } = JSON.parse(line) as Format & { releases: EarlierRelease[] };
      return releases.includes(release) ? format : [];
    });
}

/**
 * Both releases speak the same peer protocol, and do not send their version. But only 0.2.0 has the request for a
 * replica's usage, so 0.1.0 fails to parse it. The request changes nothing.
 */
export async function identifyRelease(
  fetchError: (service: string, request: string) => Promise<string | null>,
): Promise<EarlierRelease> {
  const error = await fetchError("deployments", JSON.stringify({ usage: "" }));
  return error?.includes('"invalid_union"') === true ? "0.1.0" : "0.2.0";
}
