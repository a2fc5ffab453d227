/** Schemas for a member's sealed capacity, and for the results of capacity checks (verdicts). */
import { z } from "../../../framework/service.ts";
import { sealedAmount } from "../sealedCapacity.ts";

export const sealedCapacity = z.object({ cpu: sealedAmount, memoryMb: sealedAmount });
/** `left` is the sealed capacity that remains free. `hasRoom` is null until the check has run. */
export const verdict = z.object({ left: sealedCapacity, hasRoom: z.boolean().nullable() });
