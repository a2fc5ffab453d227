/** Schemas for a member's sealed capacity, and for the results of capacity checks (verdicts). */
import { z } from "../../../framework/service.ts";
import { sealedAmount } from "../sealedCapacity.ts";

export const sealedCapacity = z.object({ cpu: sealedAmount, memoryMb: sealedAmount });
/** `hasRoom` is null until it is known. */
export const verdict = z.object({ left: sealedCapacity, hasRoom: z.boolean().nullable() });
