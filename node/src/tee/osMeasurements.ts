/**
 * The accepted OS images, identified by the hardware's measurements. The file is JSON:
 *
 * [{ "name": "dstack-0.5.8", "mrTd": "…", "rtmr0": "…", "rtmr1": "…", "rtmr2": "…" }]
 *
 * Each value is 48 bytes of hex. `rtmr0` may be left out: it covers the virtual machine's configuration
 * (processors, memory, devices) as well, and so differs between machines that run one image.
 */

import { z } from "zod";
import { decodeText, parseJsonText, readBytes } from "../lib/textFile.ts";

export type OsMeasurements = {
  readonly name: string;
  readonly mrTd: string;
  readonly rtmr0?: string | undefined;
  readonly rtmr1: string;
  readonly rtmr2: string;
};

const register = z
  .string()
  .transform((text) => text.toLowerCase())
  .pipe(z.string().regex(/^[0-9a-f]{96}$/, "expected 48 bytes of hex"));
const schema = z
  .array(
    z.strictObject({
      name: z.string().min(1),
      mrTd: register,
      rtmr0: register.optional(),
      rtmr1: register,
      rtmr2: register,
    }),
    "expected a list of images",
  )
  .min(1, "expected at least one image");

/** @throws Error with the file's name and the problem */
export function readOsMeasurements(file: string): readonly OsMeasurements[] {
  let value: unknown;
  try {
    value = parseJsonText(decodeText(readBytes(file)));
  } catch (error) {
    throw new Error(`the OS measurements cannot be read from ${file}: ${(error as Error).message}`);
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const problems = parsed.error.issues.map(({ path, message }) =>
    path.length === 0 ? message : `${path.join(".")}: ${message}`,
  );
  throw new Error(`the OS measurements in ${file} cannot be used: ${problems.join("; ")}`);
}
