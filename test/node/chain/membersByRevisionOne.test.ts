/** Every membership operation must also work with the contract of 0.3.0, which has version 2 and `REVISION` 1. */
import { vi } from "vitest";

vi.mock("./createdBy.ts", () => ({ createdBy: { release: "90b2704d", contractVersion: 2 } }));
await import("./members.test.ts");
