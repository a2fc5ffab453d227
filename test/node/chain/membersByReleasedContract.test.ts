/**
 * Clusters keep their contract when their nodes are updated, so every membership operation must also work with a
 * released contract.
 */
import { vi } from "vitest";

vi.mock("./createdBy.ts", () => ({ createdBy: { release: "e48c7c7e", contractVersion: 1 } }));
await import("./members.test.ts");
