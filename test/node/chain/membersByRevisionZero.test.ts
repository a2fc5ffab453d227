/** Every membership operation must also work with the contract of 0.2.0, which has version 2 and no `REVISION`. */
import { vi } from "vitest";

vi.mock("./createdBy.ts", () => ({ createdBy: { release: "4838b3b4", contractVersion: 2 } }));
await import("./members.test.ts");
