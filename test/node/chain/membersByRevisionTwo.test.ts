/** Every membership operation must also work with the contract of 0.4.0, which has version 2 and `REVISION` 2. */
import { vi } from "vitest";

vi.mock("./createdBy.ts", () => ({ createdBy: { release: "0082f1d0", contractVersion: 2 } }));
await import("./members.test.ts");
